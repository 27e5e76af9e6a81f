import type { Plain } from '../../../overlay/index.ts'
import type { JobDescription, RemoteFile } from '../../protocol/index.ts'
import type { Fields } from '../draft.ts'
import type { JobText } from '../job-text.ts'
import { quote } from '../shell.ts'

/** A converted job file. `beyond` names the fields that had to go into roost's extension. */
export interface Written {
  readonly text: string
  readonly beyond: readonly string[]
}

/** An array that foreign formats can express: a single range without a concurrency limit. */
export interface Loop {
  readonly first: number
  readonly last: number
  readonly step: number
}

export function loopOf({ array }: JobDescription): Loop | undefined {
  const [, first, last, step = '1'] = /^(\d+)-(\d+)(?::(\d+))?$/.exec(array?.indexes ?? '') ?? []
  if (first === undefined || array?.atOnce !== undefined) return undefined
  return { first: Number(first), last: Number(last), step: Number(step) }
}

/**
 * Returns the raw fields that a format cannot express: those not in `known`, arrays that are not a `Loop`, the disk
 * limit, output patterns, `stage.to`, and remote inputs that fail the given test.
 */
export function extensionFieldsOf(
  { raw, description }: JobText,
  known: readonly string[],
  isExpressible: (file: RemoteFile) => boolean,
): Fields {
  const isKnown = (name: string): boolean =>
    known.includes(name) && (name !== 'array' || loopOf(description) !== undefined)
  const left: [string, Plain][] = Object.entries(raw as Fields).filter(
    ([name, value]) => value !== null && !isKnown(name),
  )
  const { out, from = [], to } = description.stage
  const { here, directory } = description.stage
  const stage: Fields = {
    ...(description.stage.in.some(isSelection) && { in: description.stage.in.filter(isSelection) }),
    ...(here && { here }),
    ...(directory !== undefined && { directory }),
    ...(out.some(isPattern) && { out }),
    ...(to !== undefined && { to }),
    ...Object.fromEntries(
      Object.entries((raw as Fields)['stage'] ?? {}).filter(([name]) =>
        ['upload', 'logins', 'parameters', 'results'].includes(name),
      ),
    ),
    ...(!from.every(isExpressible) && { from: ((raw as Fields)['stage'] as Fields)['from']! }),
  }
  const disk = isKnown('limits') ? description.limits.diskBytes : undefined
  return {
    ...Object.fromEntries(left),
    ...(disk !== undefined && { limits: { disk } }),
    ...(Object.keys(stage).length > 0 && { stage }),
  }
}

/** Returns the entries of `stage.in` that other formats can name. The rest go into the extension. */
export function namedInputsOf({ stage }: JobDescription): string[] {
  return stage.in.filter((name) => !isSelection(name))
}

function isSelection(name: string): boolean {
  return name === '.' || /[*?[{]/.test(name)
}

export function isPattern(name: string): boolean {
  return /[*?[\]{}!\\]/.test(name)
}

/** Returns the job's program and arguments, wrapped to start in its working directory. */
export function wordsOf({ run, workdir }: JobDescription): readonly string[] {
  const words = typeof run === 'string' ? ['/bin/sh', '-c', run] : run
  return workdir === undefined ? words : afterShell(`mkdir -p ${quote(workdir)} && cd ${quote(workdir)}`, words)
}

/** Wraps a command so that the shell commands in `text` run first. */
export function afterShell(text: string, words: readonly string[]): readonly string[] {
  return ['/bin/sh', '-c', `${text} && exec "$@"`, 'sh', ...words]
}
