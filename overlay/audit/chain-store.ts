import { Mutex, type Runtime } from '../env/index.ts'
import { BatchSigner, partsOfChain, readBatch, type Batch } from './batch.ts'
import { AUDIT_LIMITS, type AuditLimits, type AuditPorts, type AuditSegment } from './ports.ts'
import type { AuditRecord } from './record.ts'

/** The space that a segment is assumed to take beyond its contents. It bounds the number of files. */
const FILE_BYTES = 4_096

/** What a chain's next batch needs to know of its last one. */
type Head = Pick<Batch, 'index' | 'keptFrom' | 'atMs'> & { readonly hash: string }

/** Stores this node's chains and its copies of others'. It reads nothing until it is used. */
export class ChainStore {
  readonly signer: BatchSigner
  readonly #runtime: Runtime
  readonly #ports: AuditPorts
  readonly #limits: AuditLimits
  readonly #mutex = new Mutex()
  readonly #heads = new Map<string, Head>()
  /** Each chain's segments, oldest first. */
  #chains: Map<string, AuditSegment[]> | undefined

  constructor(runtime: Runtime, ports: AuditPorts) {
    this.#runtime = runtime
    this.#ports = ports
    this.#limits = ports.limits ?? AUDIT_LIMITS
    this.signer = new BatchSigner(runtime.crypto, ports.grid)
  }

  async chains(): Promise<string[]> {
    return [...(await this.#load()).keys()].sort()
  }

  /** Returns the index after a chain's last durable batch. */
  nextOf(chain: string): Promise<number> {
    return this.#mutex.run(async () => ((await this.#headOf(chain))?.index ?? -1) + 1)
  }

  /** Yields a chain's batches from an index on, without checking their signatures. */
  async *oldestFirst(chain: string, from = 0): AsyncGenerator<Batch> {
    const segments = (await this.#load()).get(chain) ?? []
    for (const segment of segments.filter((_, at) => (segments[at + 1]?.first ?? Infinity) > from))
      yield* (await this.#read(segment)).filter(({ index }) => index >= from)
  }

  /** Yields a chain's batches backwards, without checking their signatures. */
  async *newestFirst(chain: string): AsyncGenerator<Batch> {
    for (const segment of (await this.#load()).get(chain)?.toReversed() ?? [])
      yield* (await this.#read(segment)).reverse()
  }

  /** Returns a chain's last authentic batch. */
  async lastOf(chain: string): Promise<Batch | undefined> {
    for await (const batch of this.newestFirst(chain)) if (this.signer.isAuthentic(batch)) return batch
    return undefined
  }

  /** Signs each group of records as the next batch of one of this node's chains. */
  extend(chain: string, groups: readonly (readonly AuditRecord[])[]): Promise<void> {
    return this.#mutex.run(async () => {
      if (await this.#extend(chain, groups)) await this.#trim(true)
    })
  }

  /** Adds those of a chain's authentic batches that come after the stored ones. Nothing is ever overwritten. */
  keep(chain: string, batches: readonly Batch[]): Promise<void> {
    return this.#mutex.run(async () => {
      const fresh: Batch[] = []
      const head = await this.#headOf(chain)
      for (const batch of batches) if (batch.index > ((fresh.at(-1) ?? head)?.index ?? -1)) fresh.push(batch)
      await this.#append(chain, fresh)
      await this.#trim(false)
    })
  }

  idle(): Promise<void> {
    return this.#mutex.idle()
  }

  async #extend(chain: string, groups: readonly (readonly AuditRecord[])[], keptFrom = 0): Promise<boolean> {
    let head = (await this.#headOf(chain)) ?? { index: -1, hash: '', keptFrom, atMs: 0 }
    const batches = groups.map((records) => {
      const batch = this.signer.sign({
        chain,
        index: head.index + 1,
        previous: head.hash,
        keptFrom: Math.max(keptFrom, head.keptFrom),
        atMs: Math.max(head.atMs, ...records.map(({ atMs }) => atMs)),
        records,
      })
      head = this.#asHead(batch)
      return batch
    })
    return this.#append(chain, batches)
  }

  /** Writes batches, and returns whether they began a segment. */
  async #append(chain: string, batches: readonly Batch[]): Promise<boolean> {
    const [first, last] = [batches[0], batches.at(-1)]
    if (!first || !last) return false
    const chains = await this.#load()
    const segments = chains.get(chain) ?? []
    let segment = segments.at(-1)
    const count = segments.length
    if (!segment || (segment.bytes >= this.#limits.segmentBytes && first.index > segment.first))
      segments.push((segment = { chain, first: first.index, bytes: 0 }))
    chains.set(chain, segments)
    // The leading newline ends a line that a crash has cut short.
    const text = batches.map(({ line }) => `\n${line}`).join('')
    // If the write fails, only the disk knows which batch is the last.
    this.#heads.delete(chain)
    await this.#ports.disk.append(segment, text)
    segment.bytes += text.length
    this.#heads.set(chain, this.#asHead(last))
    return segments.length > count
  }

  /** Frees space at the expense of the largest chain of the largest subject, node and sponsor. */
  async #trim(isOwn: boolean): Promise<void> {
    const chains = await this.#load()
    const nodeOf = ({ chain }: AuditSegment): string => partsOfChain(chain).node
    for (;;) {
      const lists = [...chains].filter(([chain]) => chain.startsWith(`${this.#runtime.self}.`) === isOwn)
      const all = lists.flatMap(([, segments]) => segments)
      if (bytesOf(all) <= (isOwn ? this.#limits.ownBytesMax : this.#limits.copiesBytesMax)) return
      const [oldest] = [
        (segment: AuditSegment) => this.#ports.sponsorOf(nodeOf(segment)),
        nodeOf,
        ({ chain }: AuditSegment) => partsOfChain(chain).subject,
        ({ chain }: AuditSegment) => chain,
      ].reduce(largestGroup, isOwn ? lists.flatMap(([, segments]) => segments.slice(0, -1)) : all)
      if (!oldest) return
      const segments = chains.get(oldest.chain) ?? []
      if (isOwn) await this.#extend(oldest.chain, [[]], segments[1]?.first)
      await this.#ports.disk.remove(oldest)
      segments.shift()
      if (segments.length > 0) continue
      chains.delete(oldest.chain)
      this.#heads.delete(oldest.chain)
    }
  }

  async #headOf(chain: string): Promise<Head | undefined> {
    const last = this.#heads.has(chain) ? undefined : await this.lastOf(chain)
    if (last) this.#heads.set(chain, this.#asHead(last))
    return this.#heads.get(chain)
  }

  #asHead(batch: Batch): Head {
    return { index: batch.index, keptFrom: batch.keptFrom, atMs: batch.atMs, hash: this.signer.hashOf(batch) }
  }

  async #read(segment: AuditSegment): Promise<Batch[]> {
    const lines = (await this.#ports.disk.read(segment)).split(/\r?\n/).filter((line) => line !== '')
    return lines.flatMap((line) => readBatch(line) ?? []).filter(({ chain }) => chain === segment.chain)
  }

  async #load(): Promise<Map<string, AuditSegment[]>> {
    if (this.#chains) return this.#chains
    const segments = (await this.#ports.disk.list()).toSorted((one, other) => one.first - other.first)
    return (this.#chains ??= Map.groupBy(segments, ({ chain }) => chain))
  }
}

function bytesOf(segments: readonly AuditSegment[]): number {
  return segments.reduce((sum, { bytes }) => sum + bytes + FILE_BYTES, 0)
}

function largestGroup(segments: AuditSegment[], keyOf: (segment: AuditSegment) => unknown): AuditSegment[] {
  const groups = [...Map.groupBy(segments, keyOf).values()].map((group) => ({ group, bytes: bytesOf(group) }))
  return groups.sort((one, other) => other.bytes - one.bytes)[0]?.group ?? []
}
