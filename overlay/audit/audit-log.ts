import { fanOut, type AskedNode } from '../census/index.ts'
import { KeyedMutex, type PeerId, type ProtocolHost } from '../env/index.ts'
import { asRoostError, RoostError } from '../error/index.ts'
import { partsOfChain } from './batch.ts'
import { ChainStore } from './chain-store.ts'
import { auditWire, type AuditEnv, type AuditReply, type AuditRequest } from './messages.ts'
import type { AuditPorts } from './ports.ts'
import { answerReclaim } from './reclaim.ts'
import { matchesAudit, type AuditEntry, type AuditQuery } from './record.ts'
import { Recorder, type RequestEvent } from './recorder.ts'
import { Replicator } from './replicator.ts'
import { NewestEntries, searchChains, searchNode, type Ask, type Search } from './search.ts'
import { checkChain, Verification, type AuditFault, type ChainSummary } from './verify.ts'

/** How long records wait for their batch. A longer time saves signatures and fsyncs, but more is lost with a machine. */
const BATCH_MS = 1_000
/** How long changes of membership are collected before copies are replaced. */
const REPAIR_MS = 5_000
/** The delay before a failed write or copy is repeated. */
const RETRY_MS = 30_000
/** The timeout of a search or check at one node, which may have to read all its records. */
const ASK_MS_MAX = 30_000

/** A node whose records may be missing from a result. */
export interface UnansweredNode {
  readonly id: PeerId
  readonly reason: string
}

/**
 * A tamper-evident log of who did what. As in PeerReview (Haeberlen, Kouznetsov and Druschel, SOSP 2007), each node
 * signs a hash chain of what it has seen, and other nodes keep evidence against which it cannot change its story. There
 * is no global order, so recording needs no quorum. The log has no timers and sends nothing while nothing happens.
 */
export class AuditLog {
  readonly #env: AuditEnv
  readonly #ports: AuditPorts
  readonly #store: ChainStore
  readonly #recorder: Recorder
  readonly #replicator: Replicator
  /** Gives each member one scan of the disk at a time. */
  readonly #readers = new KeyedMutex()
  /** The delays for which a sync is scheduled. */
  readonly #scheduled = new Set<number>()
  #isClosed = false

  constructor(host: Pick<ProtocolHost, 'serve'>, ports: AuditPorts) {
    const env = (this.#env = host.serve(auditWire, { answer: (from, request) => this.#answer(from, request) }))
    this.#ports = ports
    this.#store = new ChainStore(env, ports)
    this.#recorder = new Recorder(env, ports, this.#store)
    this.#replicator = new Replicator(env, ports, this.#store)
    this.#syncAfter(REPAIR_MS)
  }

  /** Records an event. Never throws. */
  record(event: RequestEvent): void {
    if (this.#isClosed) return
    try {
      this.#recorder.record(event)
    } catch (error) {
      this.#ports.onError(error)
    }
    this.#syncAfter(BATCH_MS)
  }

  /** Must be called when a node joins, restarts, fails or leaves. */
  nodeChanged(node: PeerId): void {
    this.#replicator.nodeChanged(node)
    this.#syncAfter(REPAIR_MS)
  }

  /** Writes the remaining records, and tries for up to `waitMs` to copy them. */
  async close(waitMs: number): Promise<void> {
    this.#isClosed = true
    await this.#flush()
    await this.#env.sleep(
      waitMs,
      this.#replicator.push().then(() => {}, this.#ports.onError),
    )
    await this.#store.idle()
  }

  /** Returns the newest matches among the grid's records and `others`, oldest first. */
  async search(
    proof: string,
    query: AuditQuery,
    others: readonly AuditEntry[] = [],
  ): Promise<{ entries: AuditEntry[]; unanswered: UnansweredNode[] }> {
    const search = { ...this.#searchFor(query), proof, ask: this.#ask, signer: this.#store.signer }
    const newest = new NewestEntries(query.count)
    const { unanswered } = await this.#onEach(await this.#allNodes(), (node) => searchNode(node, search, newest))
    for (const entry of others.toReversed()) if (search.matches(entry)) newest.add(entry)
    return { entries: newest.list().reverse(), unanswered }
  }

  /** Checks all copies of the chains that the member behind `proof` may read. */
  async verify(proof: string): Promise<{ chains: ChainSummary[]; faults: AuditFault[]; unanswered: UnansweredNode[] }> {
    const verification = new Verification(this.#ask, this.#store.signer, proof)
    const { answered, unanswered } = await this.#onEach(await this.#allNodes(), (node) => verification.collect(node))
    const holders = Array.from(answered, (id) => ({ id }))
    const { unanswered: failed } = await this.#onEach(holders, (node) => verification.compare(node, answered))
    return { chains: verification.chains, faults: verification.faults, unanswered: [...unanswered, ...failed] }
  }

  readonly #ask: Ask = (node, request) =>
    node === this.#env.self ? this.#answer(node, request) : this.#env.call(node, request, { timeoutMs: ASK_MS_MAX })

  /** Includes this machine even if it is a client, because it has records of its own. */
  async #allNodes(): Promise<AskedNode[]> {
    const { self } = this.#env
    return [{ id: self }, ...(await this.#ports.allNodes()).filter(({ id }) => id !== self)]
  }

  async #onEach(
    nodes: readonly AskedNode[],
    work: (node: PeerId) => Promise<void>,
  ): Promise<{ answered: Set<PeerId>; unanswered: UnansweredNode[] }> {
    const { answers, unreached } = await fanOut(nodes, ({ id }) => work(id), this.#ports.fanOut)
    return {
      answered: new Set(answers.map(({ node }) => node.id)),
      unanswered: unreached.map(({ node, reason }) => ({ id: node, reason })),
    }
  }

  #searchFor(query: AuditQuery): Search {
    return { query, matches: (entry) => matchesAudit(entry, query, this.#ports.withNames) }
  }

  async #answer(from: PeerId, request: AuditRequest): Promise<AuditReply> {
    if (this.#isClosed) throw new RoostError('NODE_LEAVING', 'it is shutting down')
    if (request.type === 'copy') return this.#keepCopy(from, request)
    if (request.type === 'reclaim') return this.#readers.run(from, () => answerReclaim(this.#store, from, request))
    const { member, isAdmin } = this.#ports.authenticate(request.proof, from)
    return this.#readers.run(member, async () => {
      await this.#flush()
      const store = this.#store
      const chains = (await store.chains()).filter((chain) => isAdmin || partsOfChain(chain).subject === member)
      if (request.type === 'search')
        return searchChains(store, chains, { ...this.#searchFor(request.query), skip: request.skip })
      if (request.type === 'check') {
        const chain = chains.find((name) => name > request.after)
        return chain === undefined ? { type: 'done' } : checkChain(store, chain, this.#env.self)
      }
      if (chains.includes(request.chain))
        for await (const { line } of store.oldestFirst(request.chain, request.index))
          return { type: 'batches', lines: [line] }
      return { type: 'batches', lines: [] }
    })
  }

  async #keepCopy(from: PeerId, { chain, lines }: AuditRequest & { type: 'copy' }): Promise<AuditReply> {
    const store = this.#store
    const { node } = partsOfChain(chain)
    if (this.#ports.isClient) throw new RoostError('DENIED', 'a client keeps no copies')
    if (from !== node && this.#ports.sponsorOf(node) === undefined)
      throw new RoostError('DENIED', `${node} was never in this grid`)
    // By delivering a late batch first, a third party could keep the earlier ones out.
    if (from !== node && this.#ports.nodes().some(({ id, isUp }) => id === node && isUp))
      throw new RoostError('CONFLICT', `${node} is up and sends its own records`)
    const batches = lines.flatMap((line) => store.signer.open(line) ?? []).filter((batch) => batch.chain === chain)
    await store.keep(chain, batches)
    const last = from === node && lines.length === 0 ? await store.lastOf(chain) : undefined
    return { type: 'copied', next: await store.nextOf(chain), ...(last && { last: last.line }) }
  }

  /** Moves the journal into batches, and returns whether that worked. */
  async #flush(): Promise<boolean> {
    try {
      await this.#recorder.flush()
      return true
    } catch (error) {
      this.#ports.onError(error)
      return false
    }
  }

  #syncAfter(delayMs: number): void {
    if (this.#isClosed || this.#scheduled.has(delayMs)) return
    this.#scheduled.add(delayMs)
    const sync = async (): Promise<void> => {
      await this.#env.sleep(delayMs)
      this.#scheduled.delete(delayMs)
      if (this.#isClosed) return
      const isWritten = await this.#flush()
      if (!(await this.#replicator.push()) || !isWritten) this.#syncAfter(RETRY_MS)
    }
    sync().catch((error: unknown) => asRoostError(error).code === 'CANCELLED' || this.#ports.onError(error))
  }
}
