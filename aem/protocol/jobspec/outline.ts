// A job's *outline* is its description as every replica of its log reads it. It is a valid description with the same
// needs, in which placeholders stand for whatever only the job's workers use. Code that reads a `JobView` sees the outline.
//
// A worker checks that a sealed job has the outline that was signed. Changing one of these rules therefore needs a new
// job format, which keeps the old rules for stored jobs.

import type { Plain } from '../../../overlay/index.ts'
import type { JobDescription } from './description.ts'
import type { JobFields } from './fields/index.ts'
import { readDescription } from './read-description.ts'
import { resumeOf } from './resume.ts'
import { FILE_URL, isFileServerUrl, publicUrl, sandboxFileOf, volumePathOf } from './staging/index.ts'

const SEALED = 'sealed'

type Rule = (job: JobDescription, written: Plain) => Plain

/** The fields that are private, each with what the outline has in its place. Every other field is in the outline. */
const PRIVATE_FIELDS: Readonly<Record<string, Rule>> = {
  run: ({ run }) => (run === '' ? undefined : `(${SEALED})`),
  env: () => undefined,
  secrets: ({ secrets }) => secrets && [SEALED],
  workdir: () => undefined,
  overlay: () => undefined,
  each: ({ each }) => each && { lines: SEALED, ...(each.ownInput && { 'own-input': true }) },
  mounts: ({ mounts }) => mounts?.map(({ volume, directory }) => ({ from: `${volume}:/`, at: directory })),
  service: ({ service }, written) =>
    service?.health.command === undefined ? written : withHealthCommand(written as JobFields),
  stage: (job, written) => written && stageOutlineOf(job),
}

/** The fields whose defaults depend on the command, which the outline therefore spells out. */
const DERIVED_FIELDS: Readonly<Record<string, Rule>> = {
  name: ({ name }) => name,
  resume: (job, written) => written ?? (resumeOf(job) && !resumeOf({ ...job, run: '' }) ? true : undefined),
}

const RULES = { ...PRIVATE_FIELDS, ...DERIVED_FIELDS }

/** Returns the outline of a description as it was written. Throws the errors of `readDescription`. */
export function outlineOf(written: JobFields): JobFields {
  const job = readDescription(written)
  const replaced = Object.entries(RULES).map(([name, rule]) => [name, rule(job, written[name])] as const)
  return {
    ...fieldsOf(written, (name) => !Object.hasOwn(RULES, name)),
    ...Object.fromEntries(replaced.filter(([, value]) => value !== undefined)),
  }
}

/** Returns the fields of a description that its outline replaces. */
export function privateFieldsOf(written: JobFields): JobFields {
  return fieldsOf(written, (name) => Object.hasOwn(RULES, name))
}

/**
 * Puts a description together again. Returns undefined unless it has this outline, on which controllers have based
 * their checks.
 */
export function withPrivateFields(outline: JobFields, fields: JobFields): JobFields | undefined {
  const written = { ...fieldsOf(outline, (name) => !Object.hasOwn(RULES, name)), ...privateFieldsOf(fields) }
  const expected = outlineOf(written)
  return Object.keys(PRIVATE_FIELDS).every((name) => isEqual(expected[name], outline[name])) ? written : undefined
}

function withHealthCommand(service: JobFields): JobFields {
  return { ...service, health: { ...(service['health'] as JobFields), command: SEALED } }
}

/** Keeps the folder, the name of a staged image, and the kinds of places with which the job exchanges files. */
function stageOutlineOf({ stage, container = '' }: JobDescription): JobFields {
  const { here, directory, snapshot, shared, mounted, results, from = [], upload, to, logins } = stage
  const image = from.find(({ name }) => name === container)
  const sources = urlOutlinesOf(from).map((url, index) => [`${SEALED}/${index}`, url])
  if (image) sources.push([container, urlOutlineOf(image.url)])
  const fields: JobFields = {
    here,
    directory,
    snapshot: snapshot && { ...snapshot },
    shared: shared && { ...shared },
    mounted,
    results,
    in: stage.in.includes(container) ? [container] : undefined,
    from: sources.length > 0 ? Object.fromEntries(sources) : undefined,
    out: stage.out.length > 0 ? [SEALED] : undefined,
    to: to && `${urlOutlineOf(to)}/{element}/{unit}`,
    upload: upload && { [SEALED]: urlOutlinesOf(upload) },
    logins: logins && { [SEALED]: { secret: SEALED } },
  }
  return fieldsOf(fields, () => true)
}

function urlOutlinesOf(files: readonly { readonly url: string }[]): string[] {
  return [...new Set(files.map(({ url }) => urlOutlineOf(url)))].toSorted()
}

/** A file of another job stays named, because the signed outline is the proof that its holder asks for. */
function urlOutlineOf(url: string): string {
  if (sandboxFileOf(url)) return url
  const { volume } = volumePathOf(url) ?? {}
  if (volume !== undefined) return `${volume}:/${SEALED}`
  if (FILE_URL.test(url)) return `file:///${SEALED}`
  if (isFileServerUrl(url)) return `sftp://${SEALED}/${SEALED}`
  return publicUrl(url) === url ? `https://${SEALED}` : `https://${SEALED}?${SEALED}`
}

function fieldsOf(fields: JobFields, isWanted: (name: string) => boolean): JobFields {
  return Object.fromEntries(Object.entries(fields).filter(([name, value]) => value !== undefined && isWanted(name)))
}

/** Ignores the order of keys, which encoding changes. */
function isEqual(one: unknown, other: unknown): boolean {
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return one === other
  const names = new Set([...Object.keys(one), ...Object.keys(other)])
  return [...names].every((name) => isEqual((one as JobFields)[name], (other as JobFields)[name]))
}
