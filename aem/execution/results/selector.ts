import { mainFileOf, RoostError } from '../../../overlay/index.ts'
import { isScratch } from '../../data/disk/index.ts'
import { byName, sortEntries, type ResultEntry, type Selection } from '../../data/results/index.ts'
import { Patterns, patternsFault } from '../staging/index.ts'

/** Applies a selection. The node that has the results uses it, and so does the owner's node, which trusts no list. */
export class Selector {
  readonly #paths: ReadonlySet<string> | undefined
  readonly #patterns: readonly (readonly [string, Patterns])[]
  readonly #outputs: Patterns | undefined

  /** Throws `USAGE` if the patterns are too long. */
  constructor({ paths, outputs }: Selection) {
    // A name in unsupported pattern syntax can still be the literal name of a file.
    const patterns = (paths ?? []).filter((path) => /[*?[{\\]/.test(path) && patternsFault([path]) === undefined)
    const fault = patternsFault(patterns)
    if (fault !== undefined) throw new RoostError('USAGE', fault)
    this.#paths = paths && new Set(paths)
    this.#patterns = patterns.map((pattern) => [pattern, Patterns.of([withoutRoot(pattern)])])
    this.#outputs = outputs && Patterns.of(outputs)
  }

  /** Whether scratch files can be selected. Only absolute paths select them. */
  get wantsScratch(): boolean {
    return [...(this.#paths ?? [])].some(isScratch)
  }

  /** Returns the requested paths that select an entry, or undefined if it is not selected. */
  match(entry: ResultEntry): readonly string[] | undefined {
    const [matched, main] = [this.#matchName(entry), mainFileOf(entry.name)]
    if (matched || main === entry.name || (entry.type !== 'file' && entry.type !== 'deleted')) return matched
    // A database may lack its last commits without its journal or log.
    return this.#matchName({ type: 'file', name: main, isDeclared: true }) && []
  }

  #matchName({
    type,
    name,
    isDeclared,
  }: Pick<ResultEntry, 'type' | 'name' | 'isDeclared'>): readonly string[] | undefined {
    if (isScratch(name) && (!this.#paths || this.#outputs)) return undefined
    if (this.#outputs)
      return isDeclared && (type === 'skipped' || (type === 'file' && this.#outputs.matches(name))) ? [] : undefined
    // A file such as .git/config could make git run commands on the owner's machine.
    const repository = /^(?:.*?\/)??\.git(?=\/|$)/is.exec(name)?.[0]
    if (repository !== undefined && type !== 'cache' && !this.names(repository)) return undefined
    if (!this.#paths || name === '.') return []
    // The requested files may be in a directory that could not be listed.
    if (type === 'skipped' && isScratch(name) && this.names(name)) return []
    const matched = name
      .split('/')
      .flatMap((part, at, parts) => (part === '' ? [] : this.#pathsFor(parts.slice(0, at + 1).join('/'))))
    return matched.length > 0 ? matched : undefined
  }

  /** Returns whether a requested path spells out this directory or something in it. */
  names(directory: string): boolean {
    return [...(this.#paths ?? [])].some((path) => `${path}/`.startsWith(`${directory}/`))
  }

  /** Selects from a unit's entries, in the order of their names. The result can be read once. */
  async select(entries: Iterable<ResultEntry>): Promise<Iterable<ResultEntry>> {
    return this.#oneForEachName(await sortEntries(entries, byName, (entry) => this.match(entry) !== undefined))
  }

  /** A declared link counts as the file that it points to, unless all are selected. */
  *#oneForEachName(sorted: Iterable<ResultEntry>): Generator<ResultEntry, void, void> {
    let chosen: ResultEntry | undefined
    for (const entry of sorted) {
      if (chosen && chosen.name !== entry.name) yield chosen
      if (chosen?.name !== entry.name || (chosen.type === 'link' && entry.type === 'file' && this.#paths))
        chosen = entry
    }
    if (chosen) yield chosen
  }

  #pathsFor(name: string): string[] {
    const patterns = this.#patterns
      .filter(([path, pattern]) => isScratch(path) === isScratch(name) && pattern.matches(withoutRoot(name)))
      .map(([path]) => path)
    return this.#paths?.has(name) ? [name, ...patterns] : patterns
  }
}

function withoutRoot(name: string): string {
  return isScratch(name) ? name.slice(1) : name
}
