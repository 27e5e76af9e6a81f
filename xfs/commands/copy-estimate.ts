import { estimateCopy, fetchLinks, type CopyTime } from '../../lib/terminal/index.ts'
import type { CommandContext, Link } from '../../overlay/contract/index.ts'
import type { Tree, TreeEntry } from '../copy/index.ts'
import { FREE_SPACE_ATTRIBUTE } from '../protocol/index.ts'
import type { VolumeReport } from '../service/index.ts'
import { GridFiles } from './grid-files.ts'

/** The number of files, largest first, whose locations stand for those of all. */
const SAMPLED_COUNT = 8
const STORES_COUNT_MAX = 64

/** Adds up the files of a dry run, and estimates how long they would spend on the network. */
export class CopyEstimate {
  readonly #context: CommandContext
  readonly #linked = new Set<TreeEntry['inode']>()
  #largest: readonly TreeEntry[] = []
  #bytes = 0

  constructor(context: CommandContext) {
    this.#context = context
  }

  get bytes(): number {
    return this.#bytes
  }

  add(entry: TreeEntry): void {
    if (entry.type !== 'file' || this.#linked.has(entry.inode)) return
    if (entry.linksCount > 1) this.#linked.add(entry.inode)
    this.#bytes += entry.sizeBytes
    this.#largest = [...this.#largest, entry]
      .toSorted((one, other) => other.sizeBytes - one.sizeBytes)
      .slice(0, SAMPLED_COUNT)
  }

  /** Returns undefined if the links have not been measured, or if the daemon does not report them. */
  async time({ volume: from }: Tree, { volume: to }: Tree): Promise<CopyTime | undefined> {
    const none = estimateCopy(0, [])
    if (this.#bytes === 0 || from === to) return none
    try {
      const links = await fetchLinks(this.#context.fetch)
      const read = from === undefined ? none : await this.#readTime(from, links)
      const write = to === undefined ? none : await this.#writeTime(to, links)
      // The two directions overlap.
      return read && write && (read.ms > write.ms ? read : write)
    } catch (thrown) {
      if (this.#context.signal.aborted) throw thrown
      return undefined
    }
  }

  async #readTime(volume: string, links: readonly Link[]): Promise<CopyTime | undefined> {
    const [grid, self] = [new GridFiles(this.#context), await this.#context.node()]
    const files = await Promise.all(this.#largest.map(({ path }) => grid.where({ volume, path })))
    const remote = files.flatMap(({ pieces }) => pieces).filter(({ hash, stores }) => hash && !stores.includes(self))
    const remoteBytes = remote.reduce((sum, { bytes }) => sum + bytes, 0)
    const sampledBytes = this.#largest.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    const holders = new Set(remote.flatMap(({ stores }) => stores))
    const rates = links.filter(({ peer }) => holders.has(peer)).map(({ receive }) => receive)
    return estimateCopy((this.#bytes * remoteBytes) / sampledBytes, rates)
  }

  /** Stores pass further copies on to each other, so the writer sends each byte at most once. */
  async #writeTime(volume: string, links: readonly Link[]): Promise<CopyTime | undefined> {
    const { where, copiesCount } = await new GridFiles(this.#context).get<VolumeReport>(`/volumes/${volume}`)
    const response = await this.#context.fetch('http://roost/find', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ where: `${FREE_SPACE_ATTRIBUTE} > 0 && (${where || 'true'}\n)`, count: STORES_COUNT_MAX }),
    })
    const { nodes: stores } = (await response.json()) as { nodes: { id: string }[] }
    if (stores.length === 0) return undefined
    const self = await this.#context.node()
    const rates = stores.filter(({ id }) => id !== self).map(({ id }) => links.find(({ peer }) => peer === id)?.send)
    return estimateCopy(this.#bytes * Math.min(1, (copiesCount * rates.length) / stores.length), rates)
  }
}
