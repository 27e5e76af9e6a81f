import {
  availabilityOf,
  BoundedMap,
  findUnknownNames,
  isDeterministic,
  matches,
  mayStoreOn,
  namesRoundTrip,
  parseExpression,
  RoostError,
  type PeerId,
} from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import type { StoreOffer } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { DRAINING_ATTRIBUTE } from './draining.ts'

/** The node attribute that advertises the free space of its store. */
export const FREE_SPACE_ATTRIBUTE = 'FreeStore'

/** The maximum number of candidate stores at a time. More are unnecessary, since each file can use a different set. */
export const STORES_COUNT_MAX = 64
/** How long the list of stores is cached. */
const FRESH_MS = 10_000
const FIND_MS = 2_000
/** How long a store is tried last after a failure. */
const AVOIDED_MS = 15_000
const FAILED_COUNT_MAX = 1_000
const SELECTIONS_COUNT_MAX = 256

/** Tracks the stores that accept objects, and their recent failures. */
export class Stores {
  readonly #host: Pick<DataHost, 'nodes' | 'runtime'>
  readonly #selections = new BoundedMap<string, Stores>(SELECTIONS_COUNT_MAX)
  #failedMs = new BoundedMap<PeerId, number>(FAILED_COUNT_MAX)
  /** The condition that `matching` appends to every search. */
  #filter = ''
  #offers: readonly StoreOffer[] = []
  #atMs = Number.NEGATIVE_INFINITY
  #finding: Promise<void> | undefined

  constructor(host: Pick<DataHost, 'nodes' | 'runtime'>) {
    this.#host = host
  }

  /** The stores that the latest search found. */
  get cached(): readonly StoreOffer[] {
    return this.#offers
  }

  /** The time since the latest search. */
  get ageMs(): number {
    return this.#host.runtime.nowMs - this.#atMs
  }

  /** Returns the stores that a volume's `where` allows. They have their own cache, and share the record of failures. */
  matching(where: string | undefined): Stores {
    if (!where) return this
    const selection = this.#selections.get(where) ?? new Stores(this.#host)
    selection.#failedMs = this.#failedMs
    // The line break ends a trailing comment.
    selection.#filter = ` && (${where}\n)`
    this.#selections.renew(where, selection)
    return selection
  }

  /** Returns those of the given nodes that may store nothing, or that answer that they do not match. */
  async excluded(nodes: Iterable<PeerId>): Promise<readonly PeerId[]> {
    const among = new Set(nodes)
    const unfit = [...among].filter((id) => !mayStoreOn(this.#host.nodes, { id }))
    if (this.#filter === '') return unfit
    const query = { where: `(true${this.#filter}) =!= true`, count: Math.max(1, among.size) }
    const { candidates } = await this.#host.nodes.find(query, { timeoutMs: FIND_MS, among })
    return [...new Set([...unfit, ...candidates.map(({ id }) => id)])]
  }

  /** Throws unless `where` is valid and selects at least `copiesCount` stores. Full and sleeping machines count. */
  async requireMatches(where: string, copiesCount: number): Promise<void> {
    const { nodes, runtime } = this.#host
    const expression = parseExpression(where)
    if (!isDeterministic(expression))
      throw new RoostError('USAGE', `the placement \`${where}\` depends on time or chance`, {
        hint: 'use only attributes and labels of machines, or the data would keep moving',
      })
    if (namesRoundTrip(expression))
      throw new RoostError('USAGE', `the placement \`${where}\` would select other machines for each writer`, {
        hint: 'use a label such as Site instead of the round trip',
      })
    const [unknown] = await findUnknownNames(expression, nodes)
    if (unknown !== undefined) {
      const { name, guess } = unknown
      throw new RoostError('USAGE', `the placement \`${where}\` names the attribute ${name}, which no machine has`, {
        hint: guess
          ? `did you mean ${guess}?`
          : 'put text in double quotes; `roost node attributes` lists the attributes',
      })
    }
    const selection = this.matching(where)
    const [offers, full] = await Promise.all([selection.offersFor(Infinity), selection.full()])
    const asleep = nodes
      .list()
      .filter(({ state, attributes }) => state !== 'alive' && matches(expression, attributes, runtime))
    const { size } = new Set([...full, ...[...offers, ...asleep].map(({ id }) => id)])
    if (size === 0)
      throw new RoostError('USAGE', `no machine that stores files matches \`${where}\``, {
        hint: 'try the expression with `roost find`',
      })
    if (size < copiesCount)
      throw new RoostError('USAGE', `${copiesCount} copies need as many machines, but \`${where}\` matches ${size}`, {
        hint: `choose more machines, or add \`--copies ${size} --quorum ${Math.floor(size / 2) + 1}\``,
      })
  }

  /** Returns the stores with free space, if any. Waits for a search only if the cache is empty. */
  async offers(): Promise<readonly StoreOffer[]> {
    if (this.ageMs > FRESH_MS || this.#offers.length === 0) {
      const finding = this.renew()
      if (this.#offers.length === 0) await finding
      else finding.catch(() => {})
    }
    return this.#offers
  }

  /** Returns the stores with free space, after a new search if fewer than `count` are cached. */
  async offersFor(count: number): Promise<readonly StoreOffer[]> {
    if (this.#offers.length < count) await this.renew()
    return this.#offers
  }

  /** Refreshes the list of stores and resolves when that is done. */
  renew(): Promise<void> {
    return (this.#finding ??= this.#find().finally(() => (this.#finding = undefined)))
  }

  /** Finds the stores that are full. */
  async full(): Promise<readonly PeerId[]> {
    const where = `${FREE_SPACE_ATTRIBUTE} < ${OBJECT_BYTES_MAX} && ${DRAINING_ATTRIBUTE} =?= undefined${this.#filter}`
    const { candidates } = await this.#host.nodes.find({ where, count: STORES_COUNT_MAX }, { timeoutMs: FIND_MS })
    return candidates.map(({ id }) => id)
  }

  /** Reports whether another node's store can be relied on to fetch objects and pass them on. */
  canChain(store: PeerId): boolean {
    return store !== this.#host.runtime.self && !this.isSilent(store) && !this.isAvoided(store)
  }

  failed(store: PeerId): void {
    this.#failedMs.renew(store, this.#host.runtime.nowMs)
  }

  /** Reports whether a store is worth waiting for: it is up, or only suspected and has not failed since. */
  mayAnswer(store: PeerId): boolean {
    return this.#host.nodes.get(store)?.state === 'alive' || !this.isAvoided(store)
  }

  /** Reports whether a node is suspected or down. */
  isSilent(store: PeerId): boolean {
    return (this.#host.nodes.get(store)?.state ?? 'alive') !== 'alive'
  }

  /** Reports, without a search, whether a store other than these may be up. */
  mayHaveOthers(stores: readonly PeerId[]): boolean {
    const { nodes } = this.#host
    if (nodes.hasSeveralCells?.()) return true
    return nodes.list().some(({ id, state }) => state === 'alive' && !stores.includes(id))
  }

  /** Sorts stores so that those that are down or failed recently come last. */
  sortHealthyFirst(stores: readonly PeerId[]): PeerId[] {
    return [...stores].sort((one, other) => Number(this.isAvoided(one)) - Number(this.isAvoided(other)))
  }

  /** Reports whether a store is down, or failed recently and has not rejoined since. */
  isAvoided(store: PeerId): boolean {
    const { nodes, runtime } = this.#host
    const { state, sinceMs = 0 } = nodes.get(store) ?? {}
    const failedMs = this.#failedMs.get(store) ?? Number.NEGATIVE_INFINITY
    const hasFailed = failedMs > sinceMs && runtime.nowMs - failedMs < AVOIDED_MS
    return hasFailed || state === 'dead' || state === 'left'
  }

  async #find(): Promise<void> {
    const where = `${FREE_SPACE_ATTRIBUTE} >= ${OBJECT_BYTES_MAX}${this.#filter}`
    const { candidates } = await this.#host.nodes.find({ where, count: STORES_COUNT_MAX }, { timeoutMs: FIND_MS })
    this.#atMs = this.#host.runtime.nowMs
    const fit = candidates.filter((node) => mayStoreOn(this.#host.nodes, node))
    this.#offers = fit.map(({ id, attributes }) => {
      const { [FREE_SPACE_ATTRIBUTE]: freeBytes, Zone: zone } = attributes
      const isAlwaysUp = availabilityOf(this.#host.nodes.get(id) ?? { attributes })?.kind === 'always'
      return {
        id,
        freeBytes: Number(freeBytes),
        ...(isAlwaysUp && { isAlwaysUp }),
        ...(typeof zone === 'string' && { zone }),
      }
    })
  }
}
