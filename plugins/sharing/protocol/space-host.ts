import { probeCandidates, ReplicaPlacement, RoostError, runTask, type Runtime } from '../../../overlay/index.ts'
import type { GroupInspector, Groups, GroupState, HostProbe, Log, PlacementPorts } from '../../../overlay/index.ts'
import type { ExportedFile, PeerId } from '../../../overlay/index.ts'
import { ASK, PERSONAL_GROUP, SPACE_KIND } from './limits.ts'
import { spaceReply } from './messages.ts'
import { directedTo, spaceNameOf, type SpaceAddress } from './space-names.ts'
import { SpaceReplica, type ReplicaHost } from './space-replica.ts'
import type { SpaceState } from './space-state.ts'

/** How long a long poll lasts. It bounds the delay of a follower whose leader has been cut off. */
export const WAIT_MS = 5_000
/** How often deadlines and long polls are checked. */
const CLOCK_MS = 250
const PLACEMENT_MS = 2_000
/** A removed space, of which there can be hundreds, takes part in one placement round in this many. */
const REMOVED_ROUNDS_COUNT = 15
/** How often the group's time is logged while an object has a lifetime. A failover loses the time since then. */
const TICK_MS_MAX = 10_000
/** The limit on long polls per group. Further nodes poll at intervals. */
const WAITERS_COUNT_MAX = 10_000
/** Describes and exports spaces for `roost recover` and `roost node rm`. */
export const spaceInspector: GroupInspector<SpaceReplica> = {
  title: (group) => (group === PERSONAL_GROUP ? "the members' default spaces" : `space ${spaceNameOf({ group })}`),
  blank: () =>
    new SpaceReplica(
      { group: '' },
      { runtime: { self: '', nowMs: 0 }, group: () => undefined, authorize() {}, onApplied() {} },
    ),
  async describe({ state, personal }) {
    const count = [...personal.values()].reduce((sum, one) => sum + one.state.objects.size, state.objects.size)
    const isRemoved = !state.settings && personal.size === 0
    return {
      summary: isRemoved ? 'removed' : `${count} ${count === 1 ? 'object' : 'objects'}`,
      losses: [],
      warnings: [],
    }
  },
  files: ({ state, personal }) =>
    personal.size === 0 ? filesOf(state, []) : [...personal].flatMap(([member, one]) => filesOf(one.state, [member])),
}

function filesOf(state: SpaceState, directory: readonly string[]): ExportedFile[] {
  return [
    {
      path: [...directory, 'objects.jsonl'],
      *read() {
        for (const [key, { version, json }] of state.objects.withPrefix(''))
          yield `{"key":${JSON.stringify(key)},"version":${version},"value":${json}}\n`
      },
    },
    {
      path: [...directory, 'messages.jsonl'],
      *read() {
        for (const entry of state.messages.after(0))
          if (entry.type === 'message')
            yield `{"topic":${JSON.stringify(entry.topic)},"revision":${entry.revision},"data":${entry.json}}\n`
      },
    },
  ]
}

export interface HostPorts extends PlacementPorts, HostProbe, Pick<ReplicaHost, 'authorize'> {
  readonly groups: Groups
  readonly log: Log
  /** Rejects when the node stops. */
  readonly runtime: Runtime
  sleep(delayMs: number): Promise<void>
}

interface Waiter {
  readonly member: PeerId | undefined
  readonly revision: number
  readonly untilMs: number
  resolve(): void
}

interface Hosted {
  readonly replica: SpaceReplica
  readonly waiters: Set<Waiter>
}

/** Hosts this node's replicas of spaces. For those that it leads, it expires objects and replaces lost replicas. */
export class SpaceHost {
  readonly placement: ReplicaPlacement
  readonly #ports: HostPorts
  readonly #hosted = new Map<string, Hosted>()
  #isDraining = false

  constructor(ports: HostPorts) {
    this.#ports = ports
    this.placement = new ReplicaPlacement(ports, probeCandidates(ports))
  }

  /** Opens the stored replicas. No timer runs while there is none. */
  start(): Promise<void> {
    return this.#ports.groups.register(SPACE_KIND, (name) => this.#open(name), {
      inspector: this.placement.withObstacles(spaceInspector, ({ state }) => this.#groupOf(state.address.group)),
      hasDynamicVotes: true,
    })
  }

  /** Resolves when the local replica has passed a revision, or after `WAIT_MS`. */
  async waitForChange({ group: name, member }: SpaceAddress, revision: number): Promise<void> {
    const hosted = this.#hosted.get(name)
    if (!hosted) throw new RoostError('SPACE_NOT_FOUND', `this node has no replica of space ${name}`)
    if (this.#isDraining) throw new RoostError('BUSY', 'this node is stopping')
    if (hosted.replica.of(member).state.revision > revision) return
    if (hosted.waiters.size >= WAITERS_COUNT_MAX) throw new RoostError('BUSY', `too many nodes follow space ${name}`)
    const untilMs = this.#ports.runtime.nowMs + WAIT_MS
    return new Promise((resolve) => hosted.waiters.add({ member, revision, untilMs, resolve }))
  }

  /** Ends the long polls, which would delay a shutdown. */
  drain(): void {
    this.#isDraining = true
    for (const hosted of this.#hosted.values()) wake(hosted, Infinity)
  }

  #open(name: string): SpaceReplica {
    const { runtime, authorize, groups } = this.#ports
    const onApplied = (): void => wake(hosted, runtime.nowMs)
    const replica = new SpaceReplica(
      { group: name },
      { runtime, authorize, onApplied, group: () => this.#groupOf(name) },
    )
    const hosted: Hosted = { replica, waiters: new Set() }
    this.#hosted.set(name, hosted)
    const client = groups.client(SPACE_KIND, name, spaceReply)
    let wasOpen = false
    let round = 0
    this.#repeat(hosted, 'space replication', PLACEMENT_MS, async () => {
      round++
      const isRemoved = !replica.state.settings && replica.state.revision > 0
      if (isRemoved && wasOpen && round % REMOVED_ROUNDS_COUNT !== 0) return
      const group = this.#groupOf(name)
      if (wasOpen && !group) this.#hosted.delete(name)
      wasOpen = group !== undefined
      if (group?.role === 'leader') await this.placement.step(group, client)
    })
    this.#repeat(hosted, 'space expiry', CLOCK_MS, async () => {
      wake(hosted, runtime.nowMs)
      const due = [replica, ...replica.personal.values()].filter(needsTick)
      if (due.length === 0 || this.#groupOf(name)?.role !== 'leader') return
      await Promise.all(
        due.map(({ state }) => client.execute(directedTo(state.address, { type: 'tick' } as const), ASK)),
      )
    })
    return replica
  }

  /** Runs a step at intervals until the replica is closed or the node stops. */
  #repeat(hosted: Hosted, name: string, intervalMs: number, step: () => Promise<void>): void {
    const about = hosted.replica.state.address.group
    const isWanted = (): boolean => this.#hosted.get(about) === hosted
    void runTask(this.#ports, { name, about, intervalMs, keepsPace: true, isWanted }, step).then(() =>
      wake(hosted, Infinity),
    )
  }

  #groupOf(name: string): GroupState | undefined {
    return this.#ports.groups.list().find((group) => group.kind === SPACE_KIND && group.name === name)
  }
}

function needsTick({ state: { objects, atMs }, groupMs }: SpaceReplica): boolean {
  const next = objects.nextToExpire
  return next !== undefined && groupMs >= Math.min(next.deadlineMs, atMs + TICK_MS_MAX)
}

function wake({ replica, waiters }: Hosted, nowMs: number): void {
  for (const waiter of waiters) {
    if (waiter.revision >= replica.of(waiter.member).state.revision && waiter.untilMs > nowMs) continue
    waiters.delete(waiter)
    waiter.resolve()
  }
}
