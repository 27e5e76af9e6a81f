import { hash } from 'node:crypto'
import { z } from 'zod'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { asRoostError } from '../../../overlay/index.ts'
import { orderJobs, parseJobTexts, type JobText } from '../../description/index.ts'
import {
  elementCountOf,
  malformedJob,
  mergeFields,
  readDescription,
  type JobDescription,
  type JobFields,
} from '../../protocol/index.ts'
import { readActionRequest, requireSelfContained } from '../../client/index.ts'
import { withInvocation } from '../invocation.ts'
import { decodeJobFile } from '../job-file.ts'
import { Attachments, PAGE_DIRECTORY } from './attachments.ts'
import { matchesOf } from './dry-run.ts'
import { PAGE_KEY_FIELDS } from './page-key.ts'
import type { Plan } from './plan.ts'
import { keyInFile, submitInOrder } from './submit.ts'

/** The list of files is part of the signed job, which has a size limit. */
const ATTACHMENTS_COUNT_MAX = 100
/** Longer than the daemon waits for the leader of its job log. */
const REQUEST_MS_MAX = 120_000

const fileSchema = z.object({
  name: z
    .string()
    .max(255)
    .refine((name) => !/^\.{0,2}$|\//.test(name) && !name.includes('\0'), 'expected a file name without a directory'),
  base64: z.string(),
})

const requestSchema = z.object({
  file: fileSchema,
  attachments: z.array(fileSchema).max(ATTACHMENTS_COUNT_MAX).default([]),
  secrets: z.record(z.string(), z.string()).default({}),
  /** The name for `%u` in a script's file names. */
  user: z.string().max(256).default('user'),
  dryRun: z.boolean().default(false),
  ...PAGE_KEY_FIELDS,
})

export interface SubmitReply {
  /** The jobs in file order. After a dry run, each has a `headline` about matching nodes instead of an `id`. */
  readonly jobs: readonly {
    readonly name: string
    readonly id?: string | undefined
    readonly headline?: string | undefined
    /** After a dry run, for an array. */
    readonly elementsCount?: number | undefined
  }[]
}

/**
 * Submits a job file from the web console, in any format that `roost submit` reads. This runs in the daemon, so the job
 * gets only what the request contains: no local files, variables or saved logins.
 */
export async function submitFromPage(context: CommandContext, request: Request): Promise<SubmitReply> {
  const { file, attachments, secrets, user, dryRun, key, isNewKey } = await readActionRequest(request, requestSchema)
  const nowMs = Date.now()
  const files = new Attachments(
    new Map(attachments.map(({ name, base64 }) => [name, Buffer.from(base64, 'base64')])),
    nowMs,
  )
  const text = decodeJobFile(Buffer.from(file.base64, 'base64'), file.name)
  const jobs = await withInvocation(
    context,
    (invocation) => parseJobTexts(text, file.name, (path) => ({ file: path, text: files.read(path) }), invocation),
    { directory: PAGE_DIRECTORY, env: {}, user, nowMs, files },
  )
  const plans = new Map(jobs.map((job) => [job, planOf(job, files, secrets)]))
  const ordered = orderJobs(jobs)
  for (const note of jobs.flatMap(({ notes }) => notes)) context.output.progress(note, 'warning')
  if (dryRun || jobs[0]?.flags?.dryRun) {
    const matches = await matchesOf(context, jobs)
    return {
      jobs: jobs.map(({ description: { name, array } }, at) => ({
        name,
        headline: matches[at]?.headline,
        elementsCount: array && elementCountOf(array),
      })),
    }
  }
  if (jobs.some((job) => hasFolder(job, files))) await files.send(context)
  // The folder's times, and relative dates in a script, differ between a submission and its retry.
  const fingerprint = hash('sha256', JSON.stringify([file, attachments]))
  const accepted = await submitInOrder(detached(context), ordered, {
    ...(key !== undefined && { key, isNewKey }),
    rawOf: (job) => plans.get(job)!.raw,
    submissionOf: (job, raw) => ({
      ...plans.get(job)!,
      raw: raw as JobFields,
      ...(key !== undefined && { key: keyInFile(key, jobs, job), isNewKey, fingerprint }),
    }),
  })
  return { jobs: jobs.map((job) => ({ name: job.description.name, id: accepted.get(job)?.id })) }
}

/** Lets requests outlive the page, so that closing it does not leave a file partly submitted. */
function detached(context: CommandContext): CommandContext {
  return {
    ...context,
    signal: new AbortController().signal,
    fetch: (url, init) => context.fetch(url, { ...init, signal: AbortSignal.timeout(REQUEST_MS_MAX) }),
  }
}

function hasFolder({ description }: JobText, files: Attachments): boolean {
  return description.stage.here !== undefined || files.contents.size > 0
}

/** Adds the attachments and secrets to a job. Errors have their position in the file. */
function planOf(job: JobText, files: Attachments, given: Readonly<Record<string, string>>): Plan {
  try {
    refuseLocalFields(job.description)
    const inputs = (job.inputs ?? []).filter(({ bytes }) => bytes !== undefined)
    for (const [at, name] of job.description.stage.in.entries())
      if (files.match(name).length === 0 && !inputs.some((input) => input.name === name))
        throw malformedJob(['stage', 'in', at], `attach ${name}, or send it with \`roost submit\``)
    const stage = { directory: PAGE_DIRECTORY, snapshot: { ...files.snapshot } }
    const raw = mergeFields(job.raw as JobFields, hasFolder(job, files) ? { stage } : {})
    const secrets = { ...job.secrets, ...given }
    const plan: Plan = { raw, inputs, ...(Object.keys(secrets).length > 0 && { secrets }), isSelfContained: true }
    requireSelfContained(plan, readDescription(raw))
    return plan
  } catch (thrown) {
    throw job.placed(asRoostError(thrown))
  }
}

/** Rejects the fields that refer to the submitter's machine, which for a browser is not the daemon's. */
function refuseLocalFields({ stage, each, attached, interactive }: JobDescription): void {
  const isLocal = ({ url = '' }: { readonly url?: string | undefined }): boolean => /^file:/i.test(url)
  const uses = {
    each,
    attach: attached,
    interactive,
    'stage.directory': stage.directory,
    'stage.snapshot': stage.snapshot,
    'stage.from': stage.from?.some(isLocal),
    'stage.upload': stage.upload?.some(isLocal),
    'stage.to': isLocal({ url: stage.to }),
  }
  for (const [field, isUsed] of Object.entries(uses))
    if (isUsed)
      throw malformedJob(field.split('.'), 'the web console cannot use local files or processes; use the command line')
}
