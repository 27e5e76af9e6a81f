import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { STORED_BYTES_MAX } from '../protocol/index.ts'
import type { Disk } from './disk.ts'
import type { Layout, PackId } from './layout.ts'
import type { ObjectLocation } from './pack.ts'
import type { Space } from './space.ts'

export interface AppendLogsDependencies {
  readonly disk: Disk
  readonly layout: Layout
  readonly space: Space
}

/**
 * A pack with a single object can grow. Each append makes a longer object that starts at the same offset, and has an
 * ordinary index entry. The pack's header lists only the first, so a log keeps the other lengths for rebuilding the
 * index. Their names are computed from the data, so a torn append yields at worst an object that no file uses.
 */
export class AppendLogs {
  readonly #dependencies: AppendLogsDependencies
  readonly #sizes = new Map<PackId, number>()

  constructor(dependencies: AppendLogsDependencies) {
    this.#dependencies = dependencies
  }

  /** Accounts for the logs on disk, and returns their packs. */
  async load(): Promise<Set<PackId>> {
    const { disk, layout } = this.#dependencies
    for (const name of await disk.list(layout.appends))
      this.#grow(name.replace('-', '/'), await disk.sizeOf(join(layout.appends, name)))
    return new Set(this.#sizes.keys())
  }

  has(pack: PackId): boolean {
    return this.#sizes.has(pack)
  }

  /** Durably records the length of an object that is about to be appended. */
  async add(pack: PackId, bytesCount: number): Promise<void> {
    const { disk, layout } = this.#dependencies
    // The leading line break separates it from a torn line.
    const line = Buffer.from(`\n${bytesCount}`)
    this.#grow(pack, line.length)
    await disk.append(this.#pathOf(pack), line)
    await disk.sync(layout.appends)
  }

  /** Lists the objects that extend the first one of a pack. */
  async list(pack: PackId, first: ObjectLocation): Promise<ObjectLocation[]> {
    const { disk, layout } = this.#dependencies
    const log = await disk.read(this.#pathOf(pack), 0, Buffer.alloc(this.#sizes.get(pack) ?? 0))
    const data = await disk.read(layout.pack(pack), first.from, Buffer.alloc(STORED_BYTES_MAX))
    if (!log || !data) return []
    const lengths = [...new Set(Buffer.from(log).toString().match(/\d+/g)?.map(Number))]
      .filter((length) => length > first.bytesCount && length <= data.length)
      .sort((one, other) => one - other)
    const digest = createHash('sha256')
    return lengths.map((bytesCount, at) => {
      digest.update(data.subarray(lengths[at - 1], bytesCount))
      return { name: { ...first.name, hash: digest.copy().digest('hex') }, from: first.from, bytesCount }
    })
  }

  async remove(pack: PackId): Promise<void> {
    const bytes = this.#sizes.get(pack)
    if (bytes === undefined) return
    await this.#dependencies.disk.remove(this.#pathOf(pack))
    this.#dependencies.space.release(bytes)
    this.#sizes.delete(pack)
  }

  #grow(pack: PackId, byBytes: number): void {
    const bytes = this.#sizes.get(pack) ?? 0
    this.#dependencies.space.resize(bytes, bytes + byBytes)
    this.#sizes.set(pack, bytes + byBytes)
  }

  #pathOf(pack: PackId): string {
    return join(this.#dependencies.layout.appends, pack.replace('/', '-'))
  }
}
