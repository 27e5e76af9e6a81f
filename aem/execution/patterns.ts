import { opendir } from 'node:fs/promises'
import { isGlob, matchesGlob } from '../../overlay/index.ts'
import { isSafeName, resolveWithin } from '../disk/index.ts'

/**
 * Patterns of files in a sandbox: those of a shell in each part, `**` for any directories, and `{a,b}`. Node's own become regular expressions, with which
 * a job's `*a*a*a*a*a*a*a*a*b` and one file stop the daemon for good.
 */

/** Of all patterns of a job, with their braces written out; plain names aside. Each file takes up to so much times its name. */
const PATTERNS_CHARS_MAX = 4_096
/** What other matchers know: braces in braces, `{1..3}`, `[[:digit:]]`, `@(a|b)`. */
const UNKNOWN = /\{[^{}]*\{|\{-?\w+\.\.-?\w+\}|\[\[:|[?*+@!]\(/
const BRACES = /\{([^{},]*,[^{}]*)\}/g
/** Parts of one name. */
const DEPTH_MAX = 64

/** What is left of patterns once some parts of a name were read: an automaton without backtracking (Thompson 1968). */
export class Patterns {
  readonly #rests: readonly (readonly string[])[]

  private constructor(rests: readonly (readonly string[])[]) {
    const all = rests.flatMap((rest) => withSkipped(rest))
    this.#rests = [...new Map(all.map((rest) => [rest.join('/'), rest])).values()]
  }

  /** Those that `patternsFault` has something against name nothing. */
  static of(patterns: readonly string[]): Patterns {
    if (patternsFault(patterns) !== undefined) return new Patterns([])
    const parted = patterns
      .flatMap(alternativesOf)
      .filter(isSafeName)
      .map((one) => one.split('/').filter((part, at, parts) => part !== '**' || parts[at - 1] !== '**'))
    return new Patterns(parted.filter((parts) => parts.length <= DEPTH_MAX))
  }

  matches(name: string): boolean {
    return name.split('/').reduce((left: Patterns, part) => left.#after(part), this).#isMet
  }

  /** The names below a directory that match, of whatever kind they are. No link is followed that leads out of it, and by `**` none. */
  async *within(root: string, directory: readonly string[] = []): AsyncGenerator<string> {
    const path = directory.length === 0 ? root : await resolveWithin(root, directory.join('/'))
    const entries = path && directory.length < DEPTH_MAX && (await opendir(path).catch(() => undefined))
    for await (const entry of entries || []) {
      const [left, name] = [this.#after(entry.name), [...directory, entry.name]]
      if (left.#isMet) yield name.join('/')
      const below = entry.isSymbolicLink() ? this.#after(entry.name, { isLink: true }) : entry.isDirectory() && left
      if (below && below.#rests.some(({ length }) => length > 0)) yield* below.within(root, name)
    }
  }

  get #isMet(): boolean {
    return this.#rests.some(({ length }) => length === 0)
  }

  #after(part: string, { isLink = false } = {}): Patterns {
    const rests = this.#rests.flatMap((rest) => {
      const [first] = rest
      if (first === '**') return isLink || part.startsWith('.') ? [] : [rest]
      return first === part || (first && isGlob(first) && matchesGlob(part, first)) ? [rest.slice(1)] : []
    })
    return new Patterns(rests)
  }
}

/** Why these cannot be the patterns of a job, in words. */
export function patternsFault(patterns: readonly string[]): string | undefined {
  let chars = 0
  for (const pattern of patterns) {
    if (UNKNOWN.test(pattern)) return `${pattern}: patterns know \`*\`, \`?\`, \`[a-z]\`, \`{a,b}\` and \`**\``
    const count = [...pattern.matchAll(BRACES)].reduce((product, [, inside]) => product * inside!.split(',').length, 1)
    if (count > 1 || isGlob(pattern)) chars += count * pattern.length
  }
  return chars > PATTERNS_CHARS_MAX
    ? `patterns have at most ${PATTERNS_CHARS_MAX} characters, with their braces written out`
    : undefined
}

/** `**` may stand for nothing. */
function withSkipped(rest: readonly string[]): (readonly string[])[] {
  return rest[0] === '**' ? [rest, ...withSkipped(rest.slice(1))] : [rest]
}

function alternativesOf(pattern: string): string[] {
  const choices = pattern.split(BRACES).map((piece, index) => (index % 2 === 0 ? [piece] : piece.split(',')))
  return choices.reduce((all, some) => all.flatMap((before) => some.map((one) => before + one)))
}
