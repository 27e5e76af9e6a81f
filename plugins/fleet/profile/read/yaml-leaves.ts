import { isMap, isNode, isScalar, isSeq, LineCounter, parseAllDocuments, type YAMLError, type YAMLMap } from 'yaml'
import { NESTED_TOO_DEEPLY, resolveTrees } from '../../../../lib/common/yaml/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import type { Json, Path, Setting } from '../types.ts'

/** A setting as it was written. */
export interface Leaf extends Setting {
  /** What an unquoted value means if the field does not accept `value`: "644" for 644, or true for "yes". */
  readonly alternative?: Json | undefined
  /** The line of each key of the path. */
  readonly lines: readonly number[]
  /** Whether nothing follows the colon, which YAML reads as null. */
  readonly isBlank: boolean
}

const OPTIONS = {
  prettyErrors: false,
  // `resolveTrees` finds duplicate keys.
  uniqueKeys: false,
  stringKeys: true,
  merge: false,
  schema: 'core',
  resolveKnownTags: false,
} as const

const TAG_PROBLEM = 'YAML takes a leading ! for a tag; put the whole value in single quotes'
const SYNTAX_PROBLEMS: Partial<Record<YAMLError['code'], string>> = {
  TAG_RESOLVE_FAILED: TAG_PROBLEM,
  UNEXPECTED_TOKEN: 'unexpected text; check the indentation, and single-quote a value that starts with ", [ or {',
  TAB_AS_INDENT: 'indent with spaces, not tabs',
  BLOCK_AS_IMPLICIT_KEY: 'check the indentation of the next line, and quote a value that contains ": "',
  MULTILINE_IMPLICIT_KEY: 'expected `key: value`, with a space after the colon',
  NON_STRING_KEY: 'expected a name as the key; profiles have no templates, so quote a value that starts with {',
  RESOURCE_EXHAUSTION: NESTED_TOO_DEEPLY,
}

const STRAY_TEXTS = [
  [/^<{7} /m, 'this is an unresolved merge conflict'],
  [/^```/m, 'remove this Markdown code fence'],
] as const

/** Text copied from a web page may have a no-break space, which does not end a key. */
const GLUED_KEY = /^ *[^\s#]+:\u00a0/m
const GLUED_KEY_PROBLEM = 'the colon is followed by a no-break space; replace it with an ordinary one'

/** Returns the leaves of each document in a file. Throws `PROFILE_INVALID` with a line. */
export function readLeaves(saved: string): Leaf[][] {
  const text = saved.replaceAll(/\r\n?/g, '\n')
  const lineCounter = new LineCounter()
  const lineOf = (at: unknown): number => lineCounter.linePos(Number(isNode(at) ? at.range?.[0] : at) || 0).line
  const errorAt = (at: unknown, message: string): RoostError =>
    new RoostError('PROFILE_INVALID', message, { line: lineOf(at) })

  /** Returns a map's entries by name, including those that `<<` merges in. */
  function entriesOf(map: YAMLMap): Map<string, { key: unknown; value: unknown }> {
    const entries: ReturnType<typeof entriesOf> = new Map()
    for (const { key, value } of map.items) {
      const name = String(valueOf(key))
      if (/^\s/.test(name)) throw errorAt(key, 'this key starts with a special space; indent with ordinary spaces')
      if (name === '__proto__') throw errorAt(key, '`__proto__` cannot be a key')
      if (name !== '<<') entries.set(name, { key, value })
      else
        for (const base of isSeq(value) ? value.items : [value]) {
          if (!isMap(base)) throw errorAt(key, '`<<` needs a map, or a list of maps')
          for (const [inherited, entry] of entriesOf(base)) if (!entries.has(inherited)) entries.set(inherited, entry)
        }
    }
    return entries
  }

  function valueOf(node: unknown): Json {
    if (isSeq(node)) return node.items.map(valueOf)
    if (isMap(node)) return Object.fromEntries([...entriesOf(node)].map(([name, { value }]) => [name, valueOf(value)]))
    if (!isScalar(node)) return null
    const { value, source = '', tag } = node
    if (node.type === 'PLAIN' && GLUED_KEY.test(source)) throw errorAt(node, GLUED_KEY_PROBLEM)
    if (tag === '!') throw errorAt(node, TAG_PROBLEM)
    if (source.includes('\0')) throw errorAt(node, 'this text has a NUL character; remove it')
    // A number that would be written back differently, such as 1.10 or 0644, stays text.
    return typeof value === 'number' && String(value) !== source ? source : (value as Json)
  }

  function leavesOf(map: YAMLMap, above: Path, linesAbove: readonly number[]): Leaf[] {
    return [...entriesOf(map)].flatMap(([name, { key, value: node }]): Leaf | Leaf[] => {
      const [path, line] = [[...above, name], lineOf(key)]
      const lines = [...linesAbove, line]
      if (isMap(node) && node.items.length > 0) return leavesOf(node, path, lines)
      if (isSeq(node) && path.length === 1 && (name === 'packages' || name === 'services'))
        return node.items.map((item) => listedLeaf(item, name, line))
      const value = valueOf(node)
      const isBlank = value === null && !(isScalar(node) && node.source)
      return { path, value, line, lines, isBlank, alternative: alternativeOf(node, value) }
    })
  }

  /** Reads an item of `packages: [htop, tmux]`. */
  function listedLeaf(item: unknown, section: 'packages' | 'services', sectionLine: number): Leaf {
    if (!isScalar(item) || item.value === null)
      throw errorAt(item, `${section}: a list can hold only names; for more, write a map without dashes`)
    const [value, line] = [section === 'packages' ? 'present' : 'running', lineOf(item)]
    return { path: [section, String(valueOf(item))], value, line, lines: [sectionLine, line], isBlank: false }
  }

  const documents = parseAllDocuments(text, { ...OPTIONS, lineCounter })
  for (const [pattern, message] of STRAY_TEXTS) if (pattern.test(text)) throw errorAt(text.search(pattern), message)
  const [fault] = documents.flatMap(({ errors, warnings }) => [...errors, ...warnings])
  if (fault && GLUED_KEY.test(text)) throw errorAt(text.search(GLUED_KEY), GLUED_KEY_PROBLEM)
  if (fault) throw errorAt(fault.pos[0], SYNTAX_PROBLEMS[fault.code] ?? fault.message.replace(/\n.*/s, ''))
  resolveTrees(documents, errorAt)
  return documents.map(({ contents }) => {
    if (isMap(contents)) return leavesOf(contents, [], [])
    if (valueOf(contents) === null) return []
    throw errorAt(contents, 'expected keys such as `where:` and `packages:`; list other YAML files in .roostignore')
  })
}

function alternativeOf(node: unknown, value: Json): Json | undefined {
  if (Array.isArray(value)) return value.map((item: Json) => (typeof item === 'object' ? item : String(item)))
  if (!isScalar(node) || node.type !== 'PLAIN' || value === null) return undefined
  if (typeof value !== 'string') return node.source
  if (/^0o[0-7]+$/.test(value)) return value.slice(2).padStart(4, '0')
  if (/^(yes|on|no|off)$/i.test(value)) return /^(yes|on)$/i.test(value)
  return typeof node.value === 'number' && Number.isFinite(node.value) ? node.value : undefined
}
