import { listText, replicasOf, Semaphore, splitGroupId, type GroupState, type PeerId } from '../../../overlay/index.ts'
import { FLEET_KIND } from './limits.ts'
import type { Probe, Row, Slot } from './messages.ts'

export const SILENT = 'it does not answer'
export const NO_MAJORITY = 'would lose its majority'
const PROBES_COUNT_MAX = 128
const GROUP_TITLES: Readonly<Record<string, string>> = {
  jobs: 'a job log',
  fleet: "the fleet's group",
  quota: 'the quota ledger',
}

export interface SurveyPorts {
  /** Asks a machine about itself. Resolves with `disabled` if it is up but lacks this plugin, and rejects if silent. */
  probe(node: PeerId): Promise<Probe | 'disabled'>
  /** Returns whether the failure detector has declared a machine dead. */
  isDown(node: PeerId): boolean
  /** Returns whether a machine is down and not expected back soon, like a sleeping laptop. */
  isAway(node: PeerId): boolean
  nameOf(node: PeerId): string
}

/** The machines of a rollout, of which a minimum must stay in service. */
export interface Pool {
  readonly id: number
  readonly minAvailableCount: number
  readonly nodes: ReadonlySet<PeerId>
}

export function probeOf(isInService: boolean, groups: readonly GroupState[]): Probe {
  return {
    isInService,
    groups: groups.map(({ id, configuration, leader }) => ({
      id,
      // Standbys count in a full group, so that a rollout does not take down its copies one after another.
      voters:
        replicasOf(configuration).length < 3 ? configuration.voters.map(({ peer }) => peer) : replicasOf(configuration),
      hasLeader: leader !== undefined,
    })),
  }
}

/**
 * Decides whether one more machine may go out of service, for a rollout or for a repair. A machine counts as available
 * only if it has just said so and holds no slot or permit. Use a new budget for each command.
 */
export class Budget {
  readonly #ports: SurveyPorts
  readonly #holders: Map<PeerId, Row<'holders'>['phase']>
  readonly #probes = new Map<PeerId, Promise<Probe | 'disabled' | 'silent'>>()
  readonly #available = new Map<Pool, Set<PeerId>>()
  readonly #semaphore = new Semaphore(PROBES_COUNT_MAX)

  constructor(ports: SurveyPorts, holders: readonly Row<'holders'>[]) {
    this.#ports = ports
    this.#holders = new Map(holders.map(({ node, phase }) => [node, phase]))
  }

  get probesCount(): number {
    return this.#probes.size
  }

  /** Asks machines, and those with which they share a group, in parallel. Returns the ones that have answered. */
  async survey(nodes: readonly PeerId[]): Promise<Set<PeerId>> {
    const answers = nodes.map(async (node) => {
      const probe = await this.#probe(node)
      if (typeof probe === 'string') return []
      await Promise.all(probe.groups.flatMap(({ voters }) => voters.map((voter) => this.#probe(voter))))
      return [node]
    })
    return new Set((await Promise.all(answers)).flat())
  }

  /** Counts a machine as out of service in later decisions. */
  take(node: PeerId, phase: Slot['phase']): void {
    if (phase === 'updating' || !this.#holders.has(node)) this.#holders.set(node, phase)
    for (const available of this.#available.values()) available.delete(node)
  }

  /** Returns why a machine must stay in service, if so. */
  async minimumObjection(node: PeerId, pools: readonly Pool[]): Promise<string | undefined> {
    for (const pool of pools) {
      const { id, minAvailableCount, nodes } = pool
      if (minAvailableCount === 0 || !nodes.has(node)) continue
      const available = this.#available.get(pool) ?? (await this.#findAvailable(pool))
      if (available.has(node) && available.size <= minAvailableCount)
        return `only ${available.size} of ${nodes.size} machines are in service, and rollout ${id} keeps at least ${minAvailableCount}`
    }
    return undefined
  }

  /**
   * Returns why a machine must stay up, if so. With `allowsOutage`, a group still loses only one replica at a time. A
   * group with one replica holds back only a reboot, or else a grid of two machines could never change anything.
   * Nothing waits for a machine that is away, or for a group that has lost its quorum already.
   */
  async majorityObjection(node: PeerId, { allowsOutage = false, isReboot = false } = {}): Promise<string | undefined> {
    const probe = await this.#probe(node)
    if (typeof probe === 'string') return SILENT
    for (const { id, voters, hasLeader } of probe.groups) {
      const { kind, name } = splitGroupId(id)
      const others = voters.filter((voter) => voter !== node)
      if ((others.length === 0 && !isReboot) || others.length === voters.length) continue
      const areUp = await Promise.all(others.map((voter) => this.#serves(voter, id)))
      const busy = others.filter((voter) => this.#holders.get(voter) === 'updating')
      const missing = others.filter((_, at) => !areUp[at])
      if (2 * (others.length - missing.length) > voters.length) continue
      const group = GROUP_TITLES[kind] ?? `${kind} ${name}`
      const names = (nodes: PeerId[]): string => listText(nodes.map((one) => this.#ports.nameOf(one)))
      if (busy.length > 0) return `${group} needs it while ${names(busy)} may be down`
      // Only rollouts and repairs wait while the fleet's own group is unavailable.
      if (allowsOutage || (kind === FLEET_KIND && missing.length === 0)) continue
      if (await this.#isPointlessToWait(missing, voters, hasLeader)) continue
      const size = others.length === 0 ? 'one replica' : 'two replicas'
      const cause = missing.length > 0 ? `cannot count on ${names(missing)}` : `has only ${size}`
      return `${group} ${cause}, and ${NO_MAJORITY}`
    }
    return undefined
  }

  /** A group whose missing replicas are all away is unavailable only while one more machine restarts. */
  async #isPointlessToWait(
    missing: readonly PeerId[],
    voters: readonly PeerId[],
    hasLeader: boolean,
  ): Promise<boolean> {
    // A machine that a repair has taken down will be back soon.
    if (missing.length === 0 || missing.some((node) => (this.#holders.get(node) ?? 'draining') !== 'draining'))
      return false
    if (missing.every((node) => this.#ports.isAway(node))) return true
    const probes = await Promise.all(missing.map((node) => this.#probe(node)))
    return !hasLeader && 2 * probes.filter((probe) => probe === 'silent').length >= voters.length
  }

  async #serves(node: PeerId, group: string): Promise<boolean> {
    if ((this.#holders.get(node) ?? 'draining') !== 'draining') return false
    const probe = await this.#probe(node)
    if (typeof probe === 'string') return probe === 'disabled'
    return probe.groups.some(({ id, hasLeader }) => id === group && hasLeader)
  }

  async #findAvailable(pool: Pool): Promise<Set<PeerId>> {
    const nodes = [...pool.nodes].filter((node) => !this.#holders.has(node))
    const probes = await Promise.all(nodes.map((node) => this.#probe(node)))
    const areInService = probes.map((probe) => typeof probe === 'object' && probe.isInService)
    const available = new Set(nodes.filter((_, at) => areInService[at]))
    this.#available.set(pool, available)
    return available
  }

  #probe(node: PeerId): Promise<Probe | 'disabled' | 'silent'> {
    const ask = async (): Promise<Probe | 'disabled' | 'silent'> =>
      this.#ports.isDown(node) ? 'silent' : this.#ports.probe(node).catch(() => 'silent')
    const probe = this.#probes.get(node) ?? this.#semaphore.run(ask)
    this.#probes.set(node, probe)
    return probe
  }
}
