import { posix } from 'node:path'
import type { Draft, Origin } from '../draft.ts'
import { patternOf, type Streams } from '../shell.ts'
import type { ExportRequest } from './exported-variables.ts'

/** The effects of batch directives other than job fields. */
export interface Batch {
  readonly streams: Streams
  /** The directive that named each redirected stream. */
  readonly origins: Readonly<Partial<Record<(typeof STREAM_NAMES)[number], Origin | undefined>>>
  /** Shell commands that run before the script and set up its environment. */
  readonly before: readonly string[]
  /** The working directory as written: absolute, or relative to the submit directory. */
  readonly chdir?: { readonly value: string; readonly origin: Origin } | undefined
  readonly exported?: (ExportRequest & { readonly origin: Origin }) | undefined
}

export const EMPTY_BATCH: Batch = { streams: {}, origins: {}, before: [] }

export const STREAM_NAMES = ['input', 'output', 'error'] as const

/** Combines the directives of two batch systems. If both redirect a stream, `later` wins. */
export function combine(earlier: Batch, later: Batch, draft: Draft): Batch {
  const origins = { ...earlier.origins }
  const streams = { ...earlier.streams, ...later.streams }
  for (const stream of STREAM_NAMES) {
    const [replaced, origin] = [earlier.origins[stream], later.origins[stream]]
    if (replaced && origin) draft.note(origin, `overrides ${replaced.name} on line ${replaced.line}`)
    origins[stream] = origin ?? replaced
    // A stream without an origin is only a default.
    if (replaced && !origin) streams[stream] = earlier.streams[stream]
  }
  return { ...earlier, ...later, streams, origins, before: [...earlier.before, ...later.before] }
}

/** Stages the files of redirected streams. Call it last: their paths depend on the job's final working directory. */
export function stageStreams({ streams, origins }: Batch, draft: Draft): void {
  const workdir = draft.get(['workdir']) as string | undefined
  const inSandbox = (path: string): string => (workdir === undefined ? path : posix.join(workdir, path))
  for (const stream of STREAM_NAMES) {
    const [file, origin] = [streams[stream], origins[stream]]
    if (!file || !origin || file[0] === DISCARDED) continue
    const isAbsolute = patternOf(file).startsWith('/')
    if (stream === 'input') {
      // An absolute name, or one with variables, refers to a file on the node.
      if (!isAbsolute && file.every((part) => typeof part === 'string'))
        draft.append(['stage', 'in'], inSandbox(file.join('')), origin)
    } else if (isAbsolute && workdir !== undefined)
      draft.note(origin, 'the file is outside the sandbox, so `roost get` cannot fetch it')
    else draft.append(['stage', 'out'], inSandbox(patternOf(file)), origin)
  }
}

const DISCARDED = '/dev/null'

/** Builds an `export` command. Values are shell text and may refer to other variables. */
export function exports(variables: Readonly<Record<string, string | undefined>>): string {
  const set = Object.entries(variables).flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${value}`]))
  return `export ${set.join(' ')}`
}
