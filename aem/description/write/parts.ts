import type { Plain } from '../../../overlay/index.ts'
import type { JobDescription, RemoteFile } from '../../protocol/index.ts'
import type { Fields } from '../draft.ts'
import type { JobText } from '../job-text.ts'
import { quote } from '../shell.ts'

/** A job's text in another format, and the fields that stand in it for roost alone. */
export interface Written {
  readonly text: string
  readonly beyond: readonly string[]
}

/** An array that other formats know: from one number to another, as many at once as there is room for. */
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
 * The fields that a format has no words for, as they are written. `known` are those that it has words for, but for an array that is no loop,
 * a limit of the disk, patterns of files, where they are to be, and files from elsewhere of which it cannot say all.
 */
export function fieldsBeyond(
  { raw, description }: JobText,
  known: readonly string[],
  isSayable: (file: RemoteFile) => boolean,
): Fields {
  const isKnown = (name: string): boolean =>
    known.includes(name) && (name !== 'array' || loopOf(description) !== undefined)
  const left: [string, Plain][] = Object.entries(raw as Fields).filter(
    ([name, value]) => value !== null && !isKnown(name),
  )
  const { out, from = [], to } = description.stage
  const stage: Fields = {
    ...(out.some(isPattern) && { out }),
    ...(to !== undefined && { to }),
    ...(!from.every(isSayable) && { from: ((raw as Fields)['stage'] as Fields)['from']! }),
  }
  const disk = isKnown('limits') ? description.limits.diskBytes : undefined
  return {
    ...Object.fromEntries(left),
    ...(disk !== undefined && { limits: { disk } }),
    ...(Object.keys(stage).length > 0 && { stage }),
  }
}

export function isPattern(name: string): boolean {
  return /[*?[\]{}!\\]/.test(name)
}

/** What a job runs as a program and its arguments, started where it is to start. */
export function wordsOf({ run, workdir }: JobDescription): readonly string[] {
  const words = typeof run === 'string' ? ['/bin/sh', '-c', run] : run
  return workdir === undefined ? words : afterShell(`mkdir -p ${quote(workdir)} && cd ${quote(workdir)}`, words)
}

/** The same words, run after some commands of a shell. */
export function afterShell(text: string, words: readonly string[]): readonly string[] {
  return ['/bin/sh', '-c', `${text} && exec "$@"`, 'sh', ...words]
}
