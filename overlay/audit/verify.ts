import type { PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { partsOfChain, type Batch, type BatchSigner } from './batch.ts'
import type { ChainStore } from './chain-store.ts'
import { FAULTS_COUNT_MAX, type AuditReply, type ChainFault } from './messages.ts'
import { eventsCountOf } from './record.ts'
import type { Ask } from './search.ts'

/** The most chains that one node may report. */
const CHAINS_COUNT_MAX = 65_536

export interface AuditFault extends ChainFault {
  readonly chain: string
  /** The node on whose disk the fault was found. */
  readonly holder: PeerId
}

export interface ChainSummary {
  readonly chain: string
  readonly recordsCount: number
  /** The nodes that have the chain's newest batch. */
  readonly holders: readonly PeerId[]
}

/** Checks the signatures and links of a chain on this node's disk. */
export async function checkChain(store: ChainStore, chain: string, self: PeerId): Promise<AuditReply> {
  const { signer } = store
  const faults: ChainFault[] = []
  const written = await store.nextOf(chain)
  let last: Batch | undefined
  let [recordsCount, next] = [0, 0]
  for await (const batch of store.oldestFirst(chain)) {
    const { index } = batch
    if (!signer.isAuthentic(batch) || index <= (last?.index ?? -1)) {
      faults.push({ kind: 'edited', from: index, to: index })
      if (index === next) next++
      continue
    }
    // A replica has its own retention, so it may begin anywhere.
    if (index > next && (last || partsOfChain(chain).node === self))
      faults.push({ kind: 'gap', from: next, to: index - 1 })
    if (last?.index === index - 1 && signer.hashOf(last) !== batch.previous)
      faults.push({ kind: 'fork', from: last.index, to: last.index })
    for (const record of batch.records) recordsCount += eventsCountOf(record)
    next = index + 1
    last = batch
  }
  if (next < written) faults.push({ kind: 'truncated', from: next, to: written - 1 })
  const keptFrom = (await store.lastOf(chain))?.keptFrom ?? 0
  const unexplained = faults.filter(({ kind, to }) => kind !== 'gap' || to >= keptFrom).slice(0, FAULTS_COUNT_MAX)
  return { type: 'checked', chain, recordsCount, faults: unexplained, ...(last && { last: last.line }) }
}

/** The end of one node's copy of a chain. */
interface Copy {
  readonly holder: PeerId
  readonly recordsCount: number
  readonly index: number
  readonly keptFrom: number
  readonly hash: string
}

/**
 * Verifies the grid's audit log. Each node checks its own disk, and the signed ends of all copies are then compared.
 * That exposes a node that has shortened or rewritten its chain, even with its own key.
 */
export class Verification {
  readonly faults: AuditFault[] = []
  readonly #ask: Ask
  readonly #signer: BatchSigner
  readonly #proof: string
  /** The copies of each chain, longest first. */
  readonly #copies = new Map<string, Copy[]>()

  constructor(ask: Ask, signer: BatchSigner, proof: string) {
    this.#ask = ask
    this.#signer = signer
    this.#proof = proof
  }

  get chains(): ChainSummary[] {
    return [...this.#copies].map(([chain, copies]) => ({
      chain,
      recordsCount: Math.max(...copies.map(({ recordsCount }) => recordsCount)),
      holders: copies.filter(({ hash }) => hash === copies[0]?.hash).map(({ holder }) => holder),
    }))
  }

  /** Has a node check its chains. */
  async collect(holder: PeerId): Promise<void> {
    for (let [after, count] = ['', 0]; ; count++) {
      const reply = await this.#ask(holder, { type: 'check', proof: this.#proof, after })
      if (reply.type === 'done') return
      if (reply.type !== 'checked' || reply.chain <= after || count === CHAINS_COUNT_MAX)
        throw new RoostError('MESSAGE_MALFORMED', 'its list of chains is invalid')
      const { chain, recordsCount, faults } = reply
      this.faults.push(...faults.map((fault) => ({ ...fault, chain, holder })))
      after = chain
      const last = this.#signer.open(reply.last ?? '')
      if (last?.chain !== chain) continue
      const copy = { holder, recordsCount, index: last.index, keptFrom: last.keptFrom, hash: this.#signer.hashOf(last) }
      const copies = [...(this.#copies.get(chain) ?? []), copy].sort((one, other) => other.index - one.index)
      this.#copies.set(chain, copies)
    }
  }

  /** Checks that a node has what the other copies end with, for its own chains and those of which it has the most. */
  async compare(holder: PeerId, answered: ReadonlySet<PeerId>): Promise<void> {
    for (const [chain, copies] of this.#copies) {
      const origin = partsOfChain(chain).node
      if (holder !== (answered.has(origin) ? origin : copies[0]?.holder)) continue
      const own = copies.find((copy) => copy.holder === holder)
      for (const { index, hash } of copies) {
        const isKnown = this.faults.some(
          (fault) => fault.chain === chain && fault.holder === holder && fault.from <= index && index <= fault.to,
        )
        if (hash === own?.hash || isKnown || index < (own?.keptFrom ?? 0)) continue
        // Ask again even for a batch beyond the reported end, because the chain may have grown since.
        const reply = await this.#ask(holder, { type: 'read', proof: this.#proof, chain, index })
        const batch = this.#signer.open((reply.type === 'batches' && reply.lines[0]) || '')
        const where = { chain, holder, from: index, to: index }
        if (batch?.chain === chain && batch.index === index) {
          if (this.#signer.hashOf(batch) !== hash) this.faults.push({ ...where, kind: 'fork' })
        } else if (holder === origin) {
          const end = (own?.index ?? -1) + 1
          this.faults.push(index < end ? { ...where, kind: 'gap' } : { ...where, kind: 'truncated', from: end })
        }
      }
    }
  }
}
