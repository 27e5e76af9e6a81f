import { isUtf8 } from 'node:buffer'
import { opendir } from 'node:fs/promises'
import { isGlob, matchesGlob } from '../../../overlay/index.ts'
import { isSafeName, NAME_CHARS_MAX } from '../../data/disk/index.ts'
import { resolveOutput } from './resolve-output.ts'

/**
 * Glob matching for sandbox files: shell patterns in each component, `**` and `{a,b}`. Node's globs compile to regular
 * expressions, so a pattern such as `*a*a*a*a*a*a*a*a*b` could hang the daemon.
 */

/**
 * The total length of a job's patterns after brace expansion, excluding plain names. Matching costs up to this times
 * the name's length.
 */
const PATTERNS_CHARS_MAX = 4_096
/** Unsupported syntax: nested braces, `{1..3}`, `[[:digit:]]` and `@(a|b)`. */
const UNKNOWN = /\{[^{}]*\{|\{-?\w+\.\.-?\w+\}|\[\[:|[?*+@!]\(/
const BRACES = /\{([^{},]*,[^{}]*)\}/g
/** Maximum number of components in a path. */
const DEPTH_MAX = 64
/** Ends a pattern, so that a directory stands for its contents. It works like `**`, but matches hidden names too. */
const CONTENTS = '/'
/** What a directory does not stand for. A file such as .git/config could make git run commands on the owner's machine. */
const NOT_CONTENTS = /^(?:\.{0,2}|\.git)$/i

interface Match {
  readonly name: string
  /** Why this entry, or the files below it, cannot be read. */
  readonly problem?: string
}

/**
 * Matches paths without backtracking (Thompson 1968). An instance holds what remains of each pattern after some path
 * components.
 */
export class Patterns {
  readonly #rests: readonly (readonly string[])[]

  private constructor(rests: readonly (readonly string[])[]) {
    const all = rests.flatMap((rest) => withSkipped(rest))
    this.#rests = [...new Map(all.map((rest) => [rest.join('/'), rest])).values()]
  }

  /** Compiles patterns. If `patternsFault` rejects them, nothing matches. */
  static of(patterns: readonly string[]): Patterns {
    if (patternsFault(patterns) !== undefined) return new Patterns([])
    const parted = patterns
      .flatMap((pattern) => [pattern, ...alternativesOf(pattern)])
      .filter(isSafeName)
      .map((one) => one.split('/').filter((part, at, parts) => part !== '**' || parts[at - 1] !== '**'))
      .filter((parts) => parts.length <= DEPTH_MAX)
    return new Patterns(parted.map((parts) => (parts.at(-1) === '**' ? parts : [...parts, CONTENTS])))
  }

  matches(name: string): boolean {
    return name.split('/').reduce((left: Patterns, part) => left.#after(part), this).#isMet
  }

  /**
   * Yields the matching entries of any type below `root`, and the directories that could not be searched. A directory
   * that a pattern names is yielded only if it is empty. Never follows a link out of `root`; `**` follows no links.
   */
  async *within(root: string, directory: readonly string[] = []): AsyncGenerator<Match> {
    const path = directory.length === 0 ? root : await resolveOutput(root, directory.join('/'))
    if (path === undefined) return
    // Read names as bytes to detect invalid UTF-8. Node supports this encoding here, but its type definitions do not.
    const entries = await opendir(path, { encoding: 'buffer' as BufferEncoding }).catch(
      ({ code }: NodeJS.ErrnoException) => String(code),
    )
    if (typeof entries === 'string') {
      if (entries !== 'ENOTDIR' && entries !== 'ENOENT')
        yield { name: directory.join('/') || '.', problem: `the directory cannot be read (${entries})` }
      return
    }
    for await (const entry of entries) {
      const bytes = Buffer.from(entry.name)
      const part = bytes.toString()
      const [left, parts] = [this.#after(part), [...directory, part]]
      const below = entry.isSymbolicLink() ? this.#after(part, { isLink: true }) : entry.isDirectory() && left
      const descends = below && below.#rests.some(({ length }) => length > 0)
      if (!left.#isMet && !descends) continue
      const name = parts.join('/')
      if (!isUtf8(bytes)) yield { name, problem: 'the name is not valid UTF-8' }
      else if (name.length > NAME_CHARS_MAX) yield { name, problem: `the path exceeds ${NAME_CHARS_MAX} characters` }
      else if (parts.length > DEPTH_MAX) yield { name, problem: `the path is more than ${DEPTH_MAX} levels deep` }
      else {
        let isEmpty = true
        for await (const match of descends ? below.within(root, parts) : []) {
          isEmpty = false
          yield match
        }
        const isNamed = left.#hasContents && !this.#hasContents
        if (isEmpty && left.#isMet && (isNamed || !entry.isDirectory())) yield { name }
      }
    }
  }

  get #isMet(): boolean {
    return this.#rests.some(({ length }) => length === 0)
  }

  get #hasContents(): boolean {
    return this.#rests.some(([first]) => first === CONTENTS)
  }

  #after(part: string, { isLink = false } = {}): Patterns {
    const rests = this.#rests.flatMap((rest) => {
      const [first] = rest
      if (first === '**') return isLink || part.startsWith('.') ? [] : [rest]
      if (first === CONTENTS) return isLink || NOT_CONTENTS.test(part) ? [] : [rest]
      return first === part || (first && isGlob(first) && matchesGlob(part, first)) ? [rest.slice(1)] : []
    })
    return new Patterns(rests)
  }
}

/** Validates a job's output patterns. Returns an error message if they are invalid. */
export function patternsFault(patterns: readonly string[]): string | undefined {
  let chars = 0
  for (const pattern of patterns) {
    if (UNKNOWN.test(pattern)) return `${pattern}: patterns support only \`*\`, \`?\`, \`[a-z]\`, \`{a,b}\` and \`**\``
    const count = [...pattern.matchAll(BRACES)].reduce((product, [, inside]) => product * inside!.split(',').length, 1)
    if (count > 1 || isGlob(pattern)) chars += count * pattern.length
  }
  return chars > PATTERNS_CHARS_MAX
    ? `patterns can have at most ${PATTERNS_CHARS_MAX} characters in total after brace expansion`
    : undefined
}

/** Adds the states in which a leading `**` matches no component. */
function withSkipped(rest: readonly string[]): (readonly string[])[] {
  return rest[0] === '**' || rest[0] === CONTENTS ? [rest, ...withSkipped(rest.slice(1))] : [rest]
}

function alternativesOf(pattern: string): string[] {
  const choices = pattern.split(BRACES).map((part, index) => (index % 2 === 0 ? [part] : part.split(',')))
  return choices.reduce((all, some) => all.flatMap((before) => some.map((one) => before + one)))
}
