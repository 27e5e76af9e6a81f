import { posix } from 'node:path'
import { quote, REDIRECT_VARIABLE } from '../protocol/index.ts'

export { quote }

/**
 * Builds `/bin/sh` commands. Redirections and placeholders in foreign formats become part of the native `run` field.
 */

/** A string with parts that are known only at run time, such as `['out-', { variable: 'ROOST_JOB' }]`. */
export type Template = readonly (string | { readonly variable: string })[]

/** Returns one shell word that expands the template's variables. */
export function shellWord(template: Template): string {
  return template.map((part) => (typeof part === 'string' ? quote(part) : `"$${part.variable}"`)).join('') || "''"
}

/** Returns a `stage.out` pattern that matches every expansion of the template. */
export function patternOf(template: Template): string {
  return template.map((part) => (typeof part === 'string' ? part.replaceAll(/[*?[\]{}!\\]/g, '?') : '*')).join('')
}

/** The files for a command's standard streams. An absent stream is not redirected. */
export interface Streams {
  readonly input?: Template | undefined
  readonly output?: Template | undefined
  readonly error?: Template | undefined
  /** Send stderr to `output` if `error` is absent. */
  readonly isJoined?: boolean
  readonly isAppended?: boolean
}

/** Returns the redirections to append to a command, with a leading space. */
export function redirections({ input, output, error, isJoined = false, isAppended = false }: Streams): string {
  const arrow = isAppended ? '>>' : '>'
  const isSameFile = output && (error ? normalised(output) === normalised(error) : isJoined)
  // If the two names turn out equal at run time, only append mode keeps the streams from overwriting each other.
  const reopens = output && error && !isSameFile && !isAppended && mayCoincide(output, error)
  return [
    ...(input ? [` <${shellWord(input)}`] : []),
    ...(output ? [` ${arrow}${shellWord(output)}`] : []),
    ...(isSameFile ? [' 2>&1'] : error ? [` 2${arrow}${shellWord(error)}`] : []),
    ...(reopens ? [` >>${shellWord(output)} 2>>${shellWord(error)}`] : []),
  ].join('')
}

/** Returns a path in a form that can be compared, with its variables between NUL characters. */
function normalised(file: Template): string {
  return posix.normalize(file.map((part) => (typeof part === 'string' ? part : `\0${part.variable}\0`)).join(''))
}

/** Checks whether two different templates could name the same file, judging by their fixed endings. */
function mayCoincide(one: Template, other: Template): boolean {
  const ending = (file: Template): string => posix.basename(normalised(file)).split('\0').at(-1) ?? ''
  return ending(one).endsWith(ending(other)) || ending(other).endsWith(ending(one))
}

/** Returns a command prefix that creates the output files with their directories, and names them for `roost logs`. */
export function prepareStreams({ output, error, isAppended }: Streams): string {
  const directories = [output, error].flatMap((file) => directoryOf(file ?? []) ?? [])
  const isSameFile = output && error && normalised(output) === normalised(error)
  const markers = [...markerFor(output, '', isAppended), ...(isSameFile ? [] : markerFor(error, ' >&2', isAppended))]
  return [
    directories.length === 0 ? '' : `mkdir -p ${[...new Set(directories)].join(' ')} && `,
    markers.length === 0 ? '' : `if [ "\${${REDIRECT_VARIABLE}-}" ]; then ${markers.join(' && ')}; fi && `,
  ].join('')
}

/**
 * Returns the commands that tell the daemon where a stream continues (execution/results/unit-log.ts). The file is
 * truncated first, so that a reader never sees what an earlier run left in it.
 */
function markerFor(file: Template | undefined, descriptor: string, isAppended = false): string[] {
  if (!file || normalised(file).startsWith('/dev/')) return []
  return [
    `true ${isAppended ? '>>' : '>'}${shellWord(file)}`,
    `printf '\\0%s\\0%s\\0%s\\0' "$${REDIRECT_VARIABLE}" "$PWD" ${shellWord(file)}${descriptor}`,
  ]
}

function directoryOf(file: Template): string | undefined {
  const at = file.findLastIndex((part) => typeof part === 'string' && part.includes('/'))
  if (at === -1) return undefined
  const last = file[at] as string
  const directory = last.slice(0, last.lastIndexOf('/'))
  const before = file.slice(0, at)
  const isRooted = typeof file[0] === 'string' && file[0].startsWith('/')
  return isRooted || (directory === '' && before.length === 0)
    ? undefined
    : shellWord([...before, ...(directory ? [directory] : [])])
}
