import { opendir } from 'node:fs/promises'
import { isGlob, matchesGlob } from '../../overlay/index.ts'
import { isSafeName, resolveWithin } from '../disk/index.ts'

/**
 * Patterns of files in a sandbox: those of a shell in each part, `**` for any directories, and `{a,b}`. Node's own become regular expressions, with which
 * a job's `*a*a*a*a*a*a*a*a*b` and one file stop the daemon for good.
 */

/** What the braces of one pattern stand for; beyond it they mean themselves. */
const ALTERNATIVES_COUNT_MAX = 64
/** Parts of one name. */
const DEPTH_MAX = 64

/** What is left of patterns once some parts of a name were read: an automaton without backtracking (Thompson 1968). */
export class Patterns {
  readonly #rests: readonly (readonly string[])[]

  private constructor(rests: readonly (readonly string[])[]) {
    const all = rests.flatMap((rest) => withSkipped(rest))
    this.#rests = [...new Map(all.map((rest) => [rest.join('/'), rest])).values()]
  }

  static of(patterns: readonly string[]): Patterns {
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

/** `**` may stand for nothing. */
function withSkipped(rest: readonly string[]): (readonly string[])[] {
  return rest[0] === '**' ? [rest, ...withSkipped(rest.slice(1))] : [rest]
}

function alternativesOf(pattern: string): string[] {
  let all = ['']
  for (const [index, piece] of pattern.split(/\{([^{},]*,[^{}]*)\}/).entries()) {
    all = all.flatMap((before) => (index % 2 === 0 ? [piece] : piece.split(',')).map((one) => before + one))
    if (all.length > ALTERNATIVES_COUNT_MAX) return [pattern]
  }
  return all
}
