import { stat } from 'node:fs/promises'
import type { MemberContext } from '../../../overlay/contract/index.ts'
import { requireScope, RoostError, type TokenScope } from '../../../overlay/index.ts'
import {
  ACTIVE_ENVIRONMENT,
  isRegistryImage,
  malformedJob,
  mergeFields,
  readDescription,
  volumesOf,
  type JobDescription,
  type JobFields,
} from '../../protocol/index.ts'
import {
  checkInputs,
  expandItems,
  inputsOf,
  itemFileOf,
  mapForSite,
  unreadable,
  type ItemList,
} from '../../client/index.ts'
import { submitLinked } from '../launch/index.ts'
import type { SubmitReply, SubmitRequest } from './schemas.ts'

/** Applies the site's mappings, and checks the result against an API token's scopes. */
export async function prepareRequest(
  client: MemberContext,
  body: SubmitRequest,
  scopes: readonly TokenScope[] | undefined,
): Promise<SubmitRequest> {
  const request = { ...body, job: await mapForSite(client, body.job) }
  if (scopes) requireScopesFor(request, scopes)
  return request
}

/** Submits a job for a program. Nothing comes from this process's environment variables or current directory. */
export async function submit(client: MemberContext, request: SubmitRequest): Promise<SubmitReply> {
  const { files = {}, secrets = {}, key, yes, fresh } = request
  const fields = fieldsOf(request)
  const description = readDescription(fields)
  if (description.interactive) throw malformedJob(['interactive'], 'only `roost run` can start an interactive job')
  const unset = description.secrets?.find((name) => !Object.hasOwn(secrets, name))
  if (unset !== undefined) throw malformedJob(['secrets'], `give the value of ${unset} in the request's \`secrets\``)
  if (description.envFrom?.file === ACTIVE_ENVIRONMENT)
    throw new RoostError('USAGE', 'env-from: the request does not say which venv or conda environment is active', {
      hint: 'name it as venv:PATH or conda:NAME',
    })
  const directory = await directoryOf(description, request)
  const expanded = await expandItems(fields, directory, itemsOf(request, description))
  const local = inputsOf(description, directory).filter(({ name }) => !Object.hasOwn(files, name))
  await checkInputs(local)
  const inline = Object.entries(files).map(([name, { text = '', base64 }]) => ({
    name,
    file: '',
    bytes: base64 === undefined ? Buffer.from(text) : Buffer.from(base64, 'base64'),
  }))
  const id = await submitLinked(client, {
    raw: expanded.raw,
    notes: expanded.notes,
    inputs: [...local, ...inline, ...expanded.inputs],
    directory,
    yes,
    fresh,
    submitterEnv: {},
    ...(Object.keys(secrets).length > 0 && { secrets }),
    ...(key !== undefined && { key }),
  })
  return { id, warnings: [...client.warnings] }
}

/** Returns whether a submission reads local files, which include saved registry logins. */
export function usesLocalFiles(request: SubmitRequest): boolean {
  const description = readDescription(fieldsOf(request))
  return localFieldOf(description, request) !== undefined || isRegistryImage(description.container)
}

/** Throws `DENIED` if a job reaches beyond an API token's scopes: into volumes, or to this machine's files or processes. */
function requireScopesFor(request: SubmitRequest, scopes: readonly TokenScope[]): void {
  const description = readDescription(fieldsOf(request))
  const { stage, attached } = description
  const field = attached ? 'attach' : localFieldOf(description, request)
  if (field !== undefined) requireScope(scopes, 'admin', `\`${field}\`, which refers to this machine,`)
  const urls = [stage.to ?? '', ...[...(stage.from ?? []), ...(stage.upload ?? [])].map(({ url }) => url)]
  if (urls.some((url) => /^file:\/\//i.test(url))) requireScope(scopes, 'admin', 'a job with a file: URL')
  const [volume] = volumesOf(description)
  if (volume !== undefined) requireScope(scopes, 'files', `a job that uses volume ${volume}`)
}

/** Returns the fields of the job that a request describes. */
export function fieldsOf({ job, files = {}, volumes = [], items, rows }: SubmitRequest): JobFields {
  const names = Object.keys(files)
  const odd = names.find((name) => name.split('/').some((part) => /^\.{0,2}$/.test(part)))
  if (odd !== undefined)
    throw new RoostError('USAGE', `files: ${JSON.stringify(odd)} is not a path inside the sandbox`, {
      hint: 'use a relative path without `.` or `..`, such as data/a.csv',
    })
  // Merging would replace it instead of reporting it.
  if (typeof (job['stage'] ?? {}) !== 'object' || Array.isArray(job['stage']))
    throw malformedJob(['stage'], 'expected a mapping')
  const each = job['each'] ?? {}
  const lacksSource =
    typeof each === 'object' && !Array.isArray(each) && Object.keys(each).every((name) => name === 'own-input')
  const source = rows ? { table: '-' } : items && { lines: '-' }
  const fields = { ...job, ...(source && lacksSource && { each: { ...each, ...source } }) } as JobFields
  return mergeFields(fields, {
    ...(names.length > 0 && { stage: { in: names } }),
    ...(volumes.length > 0 && { volumes }),
  })
}

/** Returns the items or rows that come with a request. */
function itemsOf({ items, rows }: SubmitRequest, { each }: JobDescription): ItemList | undefined {
  if (items && rows) throw new RoostError('USAGE', '`items` and `rows` cannot be combined')
  if (!items && !rows && itemFileOf(each) === '-')
    throw malformedJob(['each'], 'a request has no standard input; name a file, or send `items` or `rows`')
  if (!rows) return items && { items }
  const columns = [...new Set(rows.flatMap((row) => Object.keys(row)))]
  const encoded = rows.map((row, at) => {
    const missing = columns.find((name) => !Object.hasOwn(row, name))
    if (missing !== undefined) throw new RoostError('USAGE', `rows: row ${at + 1} has no value for "${missing}"`)
    return JSON.stringify(columns.map((name) => String(row[name])))
  })
  return { items: encoded, columns }
}

/** Returns the name of a field that refers to the submit directory, if there is one. */
function localFieldOf({ stage, each, envFrom }: JobDescription, { files = {} }: SubmitRequest): string | undefined {
  if (stage.here) return 'stage.here'
  if (stage.in.some((name) => !Object.hasOwn(files, name))) return 'stage.in'
  return each ? 'each' : envFrom && 'env-from'
}

async function directoryOf(description: JobDescription, request: SubmitRequest): Promise<string> {
  const field = localFieldOf(description, request)
  if (field === undefined) return '/'
  const directory = description.stage.directory ?? request.directory
  if (directory === undefined)
    throw new RoostError('USAGE', `\`${field}\` refers to local files, but the request has no \`directory\``, {
      hint: 'set `directory` to an absolute path, or send the contents in `files`',
    })
  if ((await stat(directory).catch(unreadable(directory))).isDirectory()) return directory
  throw new RoostError('FILE_UNREADABLE', `${directory} is not a directory`)
}
