import { posix } from 'node:path'

/** Texts for `/bin/sh`: what formats that redirect and fill in names become, since a native `run` is one. */

/** A text of which parts are known only where it runs: `['out-', { variable: 'ROOST_JOB' }]`. */
export type Template = readonly (string | { readonly variable: string })[]

/** One word that the shell takes as it is. */
export function quote(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}

/** One word with its variables filled in. */
export function shellWord(template: Template): string {
  return template.map((part) => (typeof part === 'string' ? quote(part) : `"$${part.variable}"`)).join('') || "''"
}

/** A pattern of `stage.out` for all names that it may become. */
export function patternOf(template: Template): string {
  return template.map((part) => (typeof part === 'string' ? part.replaceAll(/[*?[\]{}!\\]/g, '?') : '*')).join('')
}

/** Where standard input, output and error of a command go; without `error` it goes where nothing else is said. */
export interface Streams {
  readonly input?: Template | undefined
  readonly output?: Template | undefined
  readonly error?: Template | undefined
  /** Both go into `output`. */
  readonly isJoined?: boolean
  readonly isAppended?: boolean
}

/** What stands behind a command, with a space in front. */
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

/** Makes the directories of what is written into, or nothing: a sandbox has none yet. */
export function makeDirectories({ output, error }: Streams): string {
  const directories = [output, error].flatMap((file) => directoryOf(file ?? []) ?? [])
  return directories.length === 0 ? '' : `mkdir -p ${[...new Set(directories)].join(' ')} && `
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
