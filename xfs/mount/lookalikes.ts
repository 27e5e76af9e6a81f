import { FILE_TYPE, type Stat } from '../protocol/index.ts'
import { RecentMap, type Inode, type Session } from './session/index.ts'

const REMEMBERED_COUNT_MAX = 20_000
/** How many entries that look the same are remembered. Each costs a request when a copy appears. */
const ALIKE_COUNT_MAX = 16
/** The name under which rsync writes a file. */
const TEMPORARY_NAME = /^\.(.+)\.\w{6}$/s
/** rsync shortens a long name to make room for its suffix. */
const NAME_CHARS_MAX = 48

/** Finds the original of a copy by its mode, time, size and name, if another process has read it, as in `rsync -a`. */
export class Lookalikes {
  readonly #cache: Session['cache']
  readonly #opened = new RecentMap<string, readonly number[]>(REMEMBERED_COUNT_MAX)
  /** The possible originals of each copied directory. */
  readonly #originals = new RecentMap<number, readonly number[]>(REMEMBERED_COUNT_MAX)

  constructor(cache: Session['cache']) {
    this.#cache = cache
  }

  noteOpened(inode: Inode): void {
    for (const key of this.#keysOf(inode, inode.stat)) {
      const others = (this.#opened.get(key) ?? []).filter((id) => id !== inode.id)
      this.#opened.set(key, [...others, inode.id].slice(-ALIKE_COUNT_MAX))
    }
  }

  /** Returns the opened entries that best match a copy with these attributes, preferring those in its directory's original. */
  originalsOf(copy: Inode, stat: Stat): Inode[] {
    const parents = (copy.name && this.#originals.get(copy.name.at)) ?? []
    const isDirectory = (stat.mode & FILE_TYPE.mask) === FILE_TYPE.directory
    if (isDirectory) this.#noteNamesakes(copy, [...parents, ...this.#alike(copy, stat).map(({ name }) => name?.at)])
    const alike = this.#alike(copy, stat)
    const inParent = alike.filter(({ name }) => name && parents.includes(name.at))
    const best = inParent.length > 0 ? inParent : alike
    const ids = best.map(({ id }) => id)
    if (isDirectory && ids.length > 0) this.#originals.set(copy.id, ids)
    return best
  }

  #alike(copy: Inode, stat: Stat): Inode[] {
    const matches = this.#keysOf(copy, stat).map((key) =>
      (this.#opened.get(key) ?? []).flatMap((id) => (id === copy.id ? [] : (this.#cache.get(id) ?? []))),
    )
    return matches.find((originals) => originals.length > 0) ?? []
  }

  /** rsync may create a directory's copy before it opens the original, which it has only looked up so far. */
  #noteNamesakes(copy: Inode, parents: readonly (number | undefined)[]): void {
    for (const at of new Set(parents)) {
      const named = at !== undefined && copy.name && this.#cache.named({ at, path: copy.name.path })
      const namesake = named && named.id !== copy.id && this.#cache.get(named.id)
      if (namesake) this.noteOpened(namesake)
    }
  }

  /** Returns the more specific key first. The top directory of a copy may have another name than its original. */
  #keysOf({ name }: Inode, { mode, modifiedMs, sizeBytes }: Stat): string[] {
    if (!name) return []
    if ((mode & FILE_TYPE.mask) === FILE_TYPE.directory)
      return [`${mode}/${modifiedMs}/${name.path}`, `${mode}/${modifiedMs}`]
    const stem = (TEMPORARY_NAME.exec(name.path)?.[1] ?? name.path).replace(/^\./, '').slice(0, NAME_CHARS_MAX)
    const key = `${mode}/${modifiedMs}/${sizeBytes}/${stem}`
    return [`${key}/${this.#cache.get(name.at)?.name?.path ?? ''}`, key]
  }
}
