// The rule that places the replicas of every Raft group: job logs, catalogs, the quota ledger, spaces and the fleet.
// It plans one membership change at a time. A replacement joins before the replica that it replaces leaves, and a voter
// leaves only if a majority of the rest is up. Replicas prefer machines that stay up. voter-choice.ts decides which
// of them vote; a group in which all must vote never grows to an even size, which would tolerate no further failure.
import {
  Absences,
  availabilityOf,
  compareAvailability,
  mayStoreOn,
  type NodeInfo,
  type Nodes,
} from '../discovery/index.ts'
import { sample, shuffle, type PeerId, type Rng, type Runtime } from '../env/index.ts'
import {
  isVoter,
  joinersOf,
  LEARNERS_MAX,
  replicasOf,
  VOTERS_MAX,
  type AnyService,
  type GroupAsker,
  type GroupConfiguration,
  type GroupInspector,
  type Groups,
  type GroupState,
} from '../replica/index.ts'
import { allowsStandbys, oddUpTo } from './voter-choice.ts'
import { zoneByZone, zoneOf } from './zones.ts'

export const REPLICAS_COUNT = 3
/** Covers a restart. A second failure within this time loses the quorum. */
export const REPLACE_MS = 60_000
/** Covers a crash of the daemon, together with the time that it takes to detect one. */
const URGENT_REPLACE_MS = 10_000
/** Allows for a large log on a slow link. */
const CATCH_UP_MS = 10 * 60_000
const CHANGE_MS = 20_000
const PROBES_COUNT = 4

export interface PlacementPorts {
  readonly runtime: Pick<Runtime, 'self' | 'nowMs' | 'rng'>
  readonly groups: Pick<Groups, 'recovery'>
  readonly nodes: Pick<Nodes, 'get' | 'list' | 'hasSeveralCells' | 'isNetworkBooted'>
}

export interface PlacementOptions {
  /** The desired number of replicas. Default: 3. */
  readonly count?: number
  /** How long a replica may be down before it is replaced. Default: 1 minute. */
  readonly replaceMs?: number
  /**
   * Replaces a replica sooner if its machine has vanished without notice and is not known to stay up. That risks a
   * needless copy, and makes it several times less likely that a second failure loses the quorum.
   */
  readonly isUrgent?: boolean
  /**
   * How long a voter may be down before it is removed without a replacement. If set, a group of even size also drops
   * a voter. It applies only where all replicas must vote. Default: the group keeps its copies.
   */
  readonly shrinkMs?: number
  /** How long a learner may take to catch up before another node is tried. Default: 10 minutes. */
  readonly catchUpMs?: number
  /** A replica that stays however long it is down, and does not count towards `count`. */
  readonly uncounted?: PeerId
  /** Returns whether a node is never chosen, and gives up its replica as soon as another node can take it. */
  isUnfit?(node: PeerId): boolean
  /** Returns whether a node is chosen before others that are as available, whatever its zone. */
  isPreferred?(node: PeerId): boolean
  /** Orders the candidates that are otherwise equal. Default: at random. */
  rank?(candidates: readonly NodeInfo[], rng: Rng): readonly NodeInfo[]
  /** Searches the whole grid for further candidates. It is called only if the grid has several cells. */
  search?(): Promise<readonly PeerId[]>
  /** Returns the candidates that can host a replica. `isOptional` is set if they would only relieve a working one. */
  confirm?(candidates: readonly PeerId[], purpose: Purpose): Promise<readonly PeerId[]>
}

interface Purpose {
  readonly name: string
  readonly isOptional: boolean
}

export interface ReplicaChange {
  readonly action: 'add' | 'remove'
  readonly peers: readonly PeerId[]
  /** Makes the leader refuse a removal if the group has shrunk since it was planned. */
  readonly votersCountMin?: number
}

type PlacedGroup = Pick<GroupState, 'name' | 'configuration'>
type GroupChanger = Pick<GroupAsker<never, never, never>, 'change'>

/** Places the replicas of the groups of one kind. */
export class ReplicaPlacement {
  readonly #ports: PlacementPorts
  readonly #absences: Absences
  /** When each learner was first seen, for the groups that have one. */
  readonly #learners = new Map<string, Map<PeerId, number>>()
  readonly #defaults: PlacementOptions

  /** `defaults` applies to calls that pass no options. */
  constructor(ports: PlacementPorts, defaults: PlacementOptions = {}) {
    this.#ports = ports
    this.#absences = new Absences(ports)
    this.#defaults = defaults
  }

  /** Plans and makes the next change to a group, and returns it. */
  async step(group: PlacedGroup, client: GroupChanger, options = this.#defaults): Promise<ReplicaChange | undefined> {
    const change = await this.plan(group, options)
    if (change) await changeReplicas(client, change)
    return change
  }

  /** Returns the next change to a group, or undefined if none is needed or safe. */
  async plan(group: PlacedGroup, options = this.#defaults): Promise<ReplicaChange | undefined> {
    const { name, configuration } = group
    const { count = REPLICAS_COUNT } = options
    const failed = this.#findFailedLearner(group, options)
    if (failed !== undefined) return { action: 'remove', peers: [failed] }
    if (joinersOf(configuration).length > 0) return undefined

    const replicas = replicasOf(configuration).filter((node) => node !== options.uncounted)
    const remove = (removable: readonly PeerId[]): ReplicaChange | undefined =>
      this.#planRemoval(configuration, removable, options)
    if (replicas.length > count) return remove(replicas)
    const leaving = replicas.filter((node) => this.#isLeaving(node, options))
    const isComplete = replicas.length === count && leaving.length === 0
    const joining = await (isComplete
      ? this.#chooseBetter(name, replicas, options)
      : this.choose(name, replicas, options))
    const roomCount = Math.min(
      LEARNERS_MAX - configuration.learners.length,
      Math.min(count + 1, VOTERS_MAX) - replicas.length,
    )
    if (joining.length > 0 && roomCount > 0) return { action: 'add', peers: joining.slice(0, roomCount) }
    if (joining.length > 0) return remove(leaving)

    // A standby costs no availability, so it keeps its copy however long it sleeps.
    if (allowsStandbys(this.#ports.nodes, configuration)) return remove(leaving.filter((node) => this.isRetiring(node)))
    const { shrinkMs = Infinity } = options
    if (replicas.length % 2 === 0) return remove(shrinkMs === Infinity ? leaving : replicas)
    return remove(leaving.filter((node) => this.isRetiring(node) || this.#absences.awayMs(node) > shrinkMs))
  }

  /** Chooses the nodes that complete a new or existing group. */
  async choose(name: string, replicas: readonly PeerId[], options = this.#defaults): Promise<PeerId[]> {
    const { count = REPLICAS_COUNT } = options
    const staying = replicas.filter((node) => !this.#isLeaving(node, options))
    const takeUsable = (spares: readonly PeerId[]): PeerId[] => {
      const members = [...staying, ...spares].slice(0, count)
      const size = members.length < replicas.length ? members.length : this.countUseful(members)
      return members.slice(staying.length, size)
    }
    const found = this.#ports.nodes.hasSeveralCells?.() ? await options.search?.() : []
    const candidates = this.listSpares(replicas, options, found)
    if (takeUsable(candidates.map(({ id }) => id)).length === 0) return []
    const isOptional = staying.length < replicas.length && !replicas.some((node) => this.#isGone(node, options))
    return takeUsable(await this.#rankSpares(candidates, staying, { name, isOptional }, options))
  }

  /** Returns how many of these nodes a group should use: all of them if they can be standbys, or else an odd number. */
  countUseful(members: readonly PeerId[]): number {
    const canStandBy = members.every((node) => availabilityOf(this.#ports.nodes.get(node)))
    return canStandBy ? members.length : oddUpTo(members.length)
  }

  /** Lists the live nodes that may join a group, from the home cell and `found`, without asking them. */
  listSpares(members: readonly PeerId[], options = this.#defaults, found: readonly PeerId[] = []): NodeInfo[] {
    const { nodes } = this.#ports
    const local = nodes.list()
    const remote = found.filter((id) => !local.some((node) => node.id === id)).flatMap((id) => nodes.get(id) ?? [])
    return [...local, ...remote]
      .filter((node) => mayStoreOn(nodes, node))
      .filter(({ id, state }) => state === 'alive' && !members.includes(id) && !this.#isLeaving(id, options))
      .filter(({ id }) => id !== options.uncounted)
  }

  /** Returns an inspector that also reports `obstaclesToLeaving`. */
  withObstacles<Service extends AnyService>(
    inspector: GroupInspector<Service>,
    groupOf: (service: Service) => PlacedGroup | undefined,
  ): GroupInspector<Service> {
    return {
      ...inspector,
      describe: async (service, outage) => {
        const contents = await inspector.describe(service, outage)
        const obstacles = await this.obstaclesToLeaving(groupOf(service), outage.leaving)
        return { ...contents, losses: [...contents.losses, ...obstacles] }
      },
    }
  }

  /**
   * Returns why this node cannot leave a group of a plugin that not every node runs, for `GroupContents.losses`. It is
   * empty if another node is `leaving`, or if none is up, which `roost leave` reports by itself.
   */
  async obstaclesToLeaving(group: PlacedGroup | undefined, leaving: PeerId | undefined): Promise<string[]> {
    const { confirm } = this.#defaults
    if (!group || !confirm || leaving !== this.#ports.runtime.self) return []
    const { name, configuration } = group
    const replicas = replicasOf(configuration)
    const others = [
      ...replicas.filter((node) => node !== leaving && this.#isUp(node)),
      ...this.listSpares(replicas).map(({ id }) => id),
    ]
    if (others.length === 0) return []
    // `confirm` asks only a sample of a longer list.
    for (let start = 0; start < others.length; start += PROBES_COUNT) {
      const hosts = await confirm(others.slice(start, start + PROBES_COUNT), { name, isOptional: false })
      if (hosts.length > 0) return []
    }
    return ['no other machine that is up runs its plugin; start the plugin on another machine first']
  }

  /** Returns whether a node has been down for long enough to be replaced. */
  isOverdue(node: PeerId, { replaceMs = REPLACE_MS, isUrgent = false }: PlacementOptions): boolean {
    const hasVanished = isUrgent && this.#ports.nodes.get(node)?.state === 'dead' && !this.#staysUp(node)
    return this.#absences.awayMs(node) > (hasVanished ? Math.min(replaceMs, URGENT_REPLACE_MS) : replaceMs)
  }

  isRetiring(node: PeerId): boolean {
    return this.#ports.groups.recovery?.retiring.has(node) === true
  }

  /**
   * Chooses a node that improves a complete group: one that stays up, in place of one that may not, or one in a labelled
   * zone that the group lacks, if two replicas share a zone. The least useful replica leaves next.
   */
  async #chooseBetter(name: string, replicas: readonly PeerId[], options: PlacementOptions): Promise<PeerId[]> {
    if (!replicas.every((node) => this.#isUp(node))) return []
    const zones = new Set(replicas.map((node) => zoneOf(this.#ports, node)))
    const mayBeAny = !replicas.some((node) => options.isPreferred?.(node))
    const candidates = this.listSpares(replicas, options).filter(({ id }) => {
      if (!this.#staysUp(id) && zones.size === replicas.length) return false
      const going = this.#findLeastUseful([...replicas, id], [...replicas, id], options)
      if (going === undefined || going === id) return false
      if (this.#staysUp(id) && !this.#staysUp(going)) return true
      const zone = zoneOf(this.#ports, id)
      const isNewZone = zone !== id && !zones.has(zone)
      const isCrowded = replicas.some(
        (node) => node !== going && zoneOf(this.#ports, node) === zoneOf(this.#ports, going),
      )
      return isNewZone && isCrowded && (mayBeAny || options.isPreferred?.(id))
    })
    if (candidates.length === 0) return []
    return (await this.#rankSpares(candidates, replicas, { name, isOptional: true }, options)).slice(0, 1)
  }

  async #rankSpares(
    candidates: readonly NodeInfo[],
    staying: readonly PeerId[],
    purpose: Purpose,
    { rank = (all, rng) => shuffle([...all], rng), isPreferred = () => false, confirm }: PlacementOptions,
  ): Promise<PeerId[]> {
    const takenZones = staying.map((node) => zoneOf(this.#ports, node))
    const { nodes } = this.#ports
    const preferredFirst = (one: PeerId, other: PeerId): number =>
      Number(this.#staysUp(other)) - Number(this.#staysUp(one)) || Number(isPreferred(other)) - Number(isPreferred(one))
    const bestFirst = (one: PeerId, other: PeerId): number =>
      preferredFirst(one, other) ||
      compareAvailability(availabilityOf(nodes.get(one)), availabilityOf(nodes.get(other)))
    const order = (ids: readonly PeerId[]): PeerId[] => {
      const zoned = ids.toSorted(bestFirst).map((id) => ({ id, zone: zoneOf(this.#ports, id) }))
      return zoneByZone(zoned, takenZones).toSorted(preferredFirst)
    }
    const ranked = order(rank(candidates, this.#ports.runtime.rng).map(({ id }) => id))
    if (!confirm) return ranked
    const confirmed = new Set(await confirm(ranked, purpose))
    // A candidate that declined must not use up its zone's turn.
    return order(ranked.filter((id) => confirmed.has(id)))
  }

  /** Plans to remove the least useful of the `removable` replicas, if the group works without it. */
  #planRemoval(
    configuration: GroupConfiguration,
    removable: readonly PeerId[],
    options: PlacementOptions,
  ): ReplicaChange | undefined {
    const replicas = replicasOf(configuration)
    const going = this.#findLeastUseful(replicas, removable, options)
    const rest = replicas.filter((node) => node !== going)
    const voters = rest.filter((node) => isVoter(configuration, node))
    const up = rest.filter((node) => this.#isUp(node))
    // A sole voter passes its vote to a standby before it leaves.
    const hasQuorum =
      voters.length === 0 ? up.length > 0 : 2 * voters.filter((node) => up.includes(node)).length > voters.length
    return going !== undefined && hasQuorum
      ? { action: 'remove', peers: [going], votersCountMin: rest.length }
      : undefined
  }

  /** Among equals, this node goes last. */
  #findLeastUseful(
    replicas: readonly PeerId[],
    removable: readonly PeerId[],
    options: PlacementOptions,
  ): PeerId | undefined {
    const { self } = this.#ports.runtime
    const zones = replicas.map((node) => zoneOf(this.#ports, node))
    const reasons: readonly ((node: PeerId) => number)[] = [
      (node) => Number(this.#isGone(node, options)),
      (node) => Number(this.#isLeaving(node, options)),
      (node) => Number(node !== self),
      (node) => this.#absences.awayMs(node),
      (node) => Number(!this.#staysUp(node)),
      (node) => zones.filter((zone) => zone === zoneOf(this.#ports, node)).length,
      (node) => Number(!options.isPreferred?.(node)),
    ]
    return removable.toSorted((one, other) => reasons.map((of) => of(other) - of(one)).find(Boolean) ?? 0)[0]
  }

  #findFailedLearner({ name, configuration }: PlacedGroup, options: PlacementOptions): PeerId | undefined {
    const { nowMs } = this.#ports.runtime
    const before = this.#learners.get(name)
    const seen = joinersOf(configuration).map((node) => [node, before?.get(node) ?? nowMs] as const)
    if (seen.length > 0) this.#learners.set(name, new Map(seen))
    else this.#learners.delete(name)
    const { catchUpMs = CATCH_UP_MS } = options
    return seen.find(([node, sinceMs]) => this.#isLeaving(node, options) || nowMs - sinceMs > catchUpMs)?.[0]
  }

  #isLeaving(node: PeerId, options: PlacementOptions): boolean {
    const { nodes, runtime } = this.#ports
    if (node !== runtime.self && nodes.isNetworkBooted?.(node)) return true
    return this.#isGone(node, options) || options.isUnfit?.(node) === true
  }

  #isGone(node: PeerId, options: PlacementOptions): boolean {
    return this.isRetiring(node) || (node !== this.#ports.runtime.self && this.isOverdue(node, options))
  }

  #staysUp(node: PeerId): boolean {
    return availabilityOf(this.#ports.nodes.get(node))?.kind === 'always'
  }

  #isUp(node: PeerId): boolean {
    return node === this.#ports.runtime.self || this.#ports.nodes.get(node)?.state === 'alive'
  }
}

/** Requests a change for all its peers at once, so that a group of 1 grows without passing through a group of 2. */
export async function changeReplicas(
  client: GroupChanger,
  { action, peers, ...guard }: ReplicaChange,
  timeoutMs: number = CHANGE_MS,
): Promise<void> {
  await Promise.all(peers.map((peer) => client.change(action, peer, { timeoutMs, ...guard })))
}

export interface HostProbe {
  /** Returns whether a node answers and runs this plugin. Never rejects. */
  canHost(node: PeerId, name: string): Promise<boolean>
}

/** Returns the options for a plugin that not every node runs. They ask the best few candidates, and a few at random. */
export function probeCandidates({ canHost, runtime }: HostProbe & PlacementPorts): PlacementOptions {
  return {
    async confirm(candidates, { name }) {
      const asked = [
        ...candidates.slice(0, PROBES_COUNT),
        ...sample(candidates.slice(PROBES_COUNT), PROBES_COUNT, runtime.rng),
      ]
      const answers = await Promise.all(asked.map((node) => canHost(node, name)))
      return asked.filter((_, index) => answers[index])
    },
  }
}
