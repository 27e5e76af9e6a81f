import { joinersOf, probeCandidates, ReplicaPlacement, RoostError, runTask } from '../../../overlay/index.ts'
import type {
  GroupInspector,
  Groups,
  GroupState,
  HostProbe,
  Log,
  PeerId,
  PlacementPorts,
  Runtime,
} from '../../../overlay/index.ts'
import type { FleetClient } from './client.ts'
import { FleetReplica } from './fleet-replica.ts'
import { FLEET_GROUP, FLEET_KIND } from './limits.ts'
import { SIGNED_ACTIONS, type RequireAdmin } from './orders.ts'
import { Round, type RoundPorts } from './round.ts'

const TICK_MS = 250
const PLACEMENT_MS = 2_000
/** While the state does not change, the pause between rounds grows to this. */
const PAUSE_MS_MAX = 3_000
/** The pause for each call of a round, which keeps the leader below 200 calls a second. */
const CALL_MS = 5
/** How long a rollout waits for its last machines, unless the failure detector knows that they are down. */
const LOST_MS = 30_000
/** How far an order's date may be ahead of the leader's clock. No other rollout can start before that date. */
const AHEAD_MS_MAX = 300_000

export interface HostPorts extends PlacementPorts, HostProbe, RoundPorts {
  readonly runtime: Pick<Runtime, 'self' | 'nowMs' | 'wallMs' | 'rng' | 'tasks'>
  readonly groups: Groups
  readonly log: Log
  readonly requireAdmin: RequireAdmin
  /** Called before this node opens a replica. */
  onHosting(): void
  /** Rejects when the node stops. */
  sleep(delayMs: number): Promise<void>
}

/** Hosts this node's replica, if it has one. As the leader, it drives rollouts and replaces lost replicas. */
export class FleetHost {
  readonly placement: ReplicaPlacement
  readonly #ports: HostPorts
  readonly #client: FleetClient
  #replica: FleetReplica | undefined
  #silentSinceMs = new Map<PeerId, number>()
  #lastRound = { index: 0, endedMs: -Infinity, pauseMs: 0 }

  constructor(ports: HostPorts, client: FleetClient) {
    this.#ports = ports
    this.#client = client
    this.placement = new ReplicaPlacement(ports, probeCandidates(ports))
  }

  /** The share of the repair records that is used, or 0 without a replica. */
  get repairRecordsShare(): number {
    return this.#replica?.state.repairs.usedShare ?? 0
  }

  start(): Promise<void> {
    return this.#ports.groups.register(FLEET_KIND, (name) => this.#open(name), {
      inspector: this.placement.withObstacles(inspector, () => this.#group()),
      hasDynamicVotes: true,
    })
  }

  #open(name: string): FleetReplica {
    const { runtime, onHosting, canHost } = this.#ports
    const requireAdmin: RequireAdmin = (signed, action) => {
      this.#ports.requireAdmin(signed, action)
      if (action === SIGNED_ACTIONS.start && signed.statement.atMs > runtime.wallMs + AHEAD_MS_MAX)
        throw new RoostError('CONFLICT', 'the request is dated in the future', {
          hint: `check the clocks of this machine and of ${this.#ports.nameOf(runtime.self)}`,
        })
    }
    const replica = new FleetReplica({ self: runtime.self, requireAdmin, group: () => this.#group() })
    if (name !== FLEET_GROUP) return replica
    onHosting()
    this.#replica = replica
    this.#whileLeading(replica, 'fleet rollout', TICK_MS, (group) => this.#drive(replica, group))
    this.#whileLeading(replica, 'fleet replication', PLACEMENT_MS, async (group) => {
      // A daemon ignores invitations until a request has made it load this code.
      await Promise.all(joinersOf(group.configuration).map((node) => canHost(node, name)))
      await this.placement.step(group, this.#client.asker)
    })
    return replica
  }

  async #drive(replica: FleetReplica, { appliedIndex: index }: GroupState): Promise<void> {
    const { runtime, sleep, isDown } = this.#ports
    const [last, sinceMs] = [this.#lastRound, this.#silentSinceMs]
    if (index === last.index && runtime.nowMs < last.endedMs + last.pauseMs) return
    const round = new Round(this.#ports, this.#client, replica.state)
    await round.run((node) => isDown(node) || runtime.nowMs - (sinceMs.get(node) ?? Infinity) > LOST_MS)
    replica.waits = round.waits
    this.#silentSinceMs = new Map(Array.from(round.silent, (node) => [node, sinceMs.get(node) ?? runtime.nowMs]))
    const pauseMs = index === last.index ? Math.min(last.pauseMs + TICK_MS, PAUSE_MS_MAX) : 0
    this.#lastRound = { index, endedMs: runtime.nowMs, pauseMs }
    await sleep(round.callsCount * CALL_MS)
  }

  /** Runs a step at intervals while this node leads, until the replica is closed or the node stops. */
  #whileLeading(
    replica: FleetReplica,
    name: string,
    intervalMs: number,
    step: (group: GroupState) => Promise<void>,
  ): void {
    const isWanted = (): boolean => this.#replica === replica
    let wasOpen = false
    void runTask(this.#ports, { name, intervalMs, keepsPace: true, isWanted }, async () => {
      const group = this.#group()
      if (wasOpen && !group) this.#replica = undefined
      wasOpen = group !== undefined
      if (group?.role !== 'leader') return
      await step(group).catch((thrown: unknown) => {
        // Otherwise the next leader takes over the step.
        if (this.#group()?.role === 'leader') throw thrown
      })
    })
  }

  #group(): GroupState | undefined {
    return this.#ports.groups.list().find(({ kind, name }) => kind === FLEET_KIND && name === FLEET_GROUP)
  }
}

/** Describes and exports the group for `roost recover` and `roost node rm`. */
const inspector: GroupInspector<FleetReplica> = {
  title: () => 'fleet profiles and rollouts',
  blank: () => new FleetReplica({ self: '', requireAdmin() {}, group: () => undefined }),
  describe: async ({ state }) => ({
    summary: `profile version ${state.versions.at(-1)?.version ?? 'none'}`,
    losses: [],
    warnings: [],
  }),
  /** Pauses the open rollout, because the surviving replica may have missed a failure or a cancellation. */
  async adapt({ state: { open } }) {
    if (open?.state === 'running') open.setMode('paused')
  },
  files: ({ state }) =>
    state.versions.map(({ version, chunks }) => ({
      path: [`version-${version}`],
      async *read() {
        yield* chunks
      },
    })),
}
