import { posix } from 'node:path'
import { asRoostError } from '../../../overlay/index.ts'
import type { Draft, Origin } from '../draft.ts'
import type { LocalFiles } from '../invocation.ts'
import type { Macros, Setting } from './macros.ts'

const INCLUDES_COUNT_MAX = 32

export interface Reading {
  readonly draft: Draft
  readonly macros: Macros
  readonly files: LocalFiles | undefined
  readonly directory: string
}

/** One level of `if`: its current branch is being read, a later branch may be, or none will be. */
type Branch = 'active' | 'pending' | 'finished'

/** Reads a submit file from top to bottom. Defines its macros, and yields the arguments of each `queue` statement. */
export function* queueStatements(
  source: NonNullable<Origin['source']>,
  reading: Reading,
  includes = { count: 0 },
): Generator<Setting, void, void> {
  const { draft, macros } = reading
  const lines = logicalLines(source)
  const branches: Branch[] = []
  const readUntil = (end: string, origin: Origin): string => {
    const block: string[] = []
    for (let next = lines.shift(); !next?.value.startsWith(end); next = lines.shift()) {
      if (!next) throw draft.fault(origin, `expected a line with the closing \`${end}\``)
      block.push(next.value)
    }
    return block.join('\n')
  }
  for (let line = lines.shift(); line; line = lines.shift()) {
    const { origin } = line
    const keyword = origin.name.toLowerCase()
    const rest = line.value.slice(keyword.length).trim()
    const isActive = branches.every((branch) => branch === 'active')
    const test = (): Branch => (holds({ value: rest, origin }, macros) ? 'active' : 'pending')
    if (/^@?=/.test(rest)) {
      const value = rest.startsWith('@') ? readUntil(`@${rest.slice(2).trim()}`, origin) : rest.slice(1).trim()
      if (isActive) macros.define(origin.name, value, origin)
    } else if (keyword === 'if') branches.push(isActive ? test() : 'finished')
    else if (['elif', 'else', 'endif'].includes(keyword)) {
      const branch = branches.pop()
      if (branch === undefined) throw draft.fault(origin, 'there is no matching `if`')
      if (keyword !== 'endif') branches.push(branch !== 'pending' ? 'finished' : keyword === 'else' ? 'active' : test())
    } else if (keyword === 'queue') {
      const value = /\([^)]*$/.test(rest) ? `${rest}\n${readUntil(')', origin)}\n)` : rest
      if (isActive) yield { value, origin }
    } else if (isActive && keyword === 'include' && rest.startsWith(':')) {
      if (++includes.count > INCLUDES_COUNT_MAX) throw draft.fault(origin, `more than ${INCLUDES_COUNT_MAX} includes`)
      const file = macros.expand(rest.slice(1), origin).trim()
      yield* queueStatements({ file, text: readFile(file, origin, reading) }, reading, includes)
    } else if (isActive) draft.report(draft.fault(origin, 'expected `NAME = VALUE`, `queue`, `if` or `include : FILE`'))
    if (lines.length === 0 && branches.length > 0) throw draft.fault(origin, 'expected `endif` after this line')
  }
}

/** Reads a file that the submit file names. */
export function readFile(path: string, origin: Origin, { draft, files, directory }: Reading): string {
  if (path.endsWith('|'))
    throw draft.unsupported(origin, 'commands are not run at submission', 'save the output in a file, and name that')
  if (!files) throw draft.unsupported(origin, 'other files can be read only when the job is submitted')
  try {
    return files.read(posix.resolve(directory, path))
  } catch (thrown) {
    const { code, message } = asRoostError(thrown)
    throw draft.fault(origin, message, { code })
  }
}

/** Drops comments and empty lines, and joins continued lines. Each origin is named after the line's first word. */
function logicalLines(source: NonNullable<Origin['source']>): Setting[] {
  const lines: { value: string; origin: Origin }[] = []
  let isContinued = false
  for (const [index, line] of source.text.split(/\r\n?|\n/).entries()) {
    const text = line.trim()
    if (text.startsWith('#')) continue
    const [value, last] = [text.replace(/\\$/, ''), lines.at(-1)]
    const name = /^\+?[\w.]*/.exec(text)?.[0] || text.charAt(0)
    if (isContinued && last) last.value += value
    else if (value !== '')
      lines.push({ value, origin: { line: index + 1, column: line.search(/\S/) + 1, name, source } })
    isContinued = value !== text
  }
  return lines
}

function holds({ value: written, origin }: Setting, macros: Macros): boolean {
  const [, not, value = ''] = /^(!?)\s*(.*)$/s.exec(macros.expand(written, origin).trim()) ?? []
  const [, name] = /^defined\b\s*(.*)$/i.exec(value) ?? []
  // Version tests guard newer features, so answer as a newer version would.
  const [, comparison] = /^version\s*([<>=!])/i.exec(value) ?? []
  if (name !== undefined) return (macros.get(name) !== undefined) === !not
  return (comparison ? '>!'.includes(comparison) : value !== '' && macros.truthOf({ value, origin })) === !not
}
