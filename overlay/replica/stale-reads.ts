import { shape, type PeerId, type Shape } from '../env/index.ts'
import { errorFromRecord, RoostError } from '../error/index.ts'
import type { GroupEnv } from './client/index.ts'
import type { AnyService, DefinedValue, ReplicaReply, ReplicaRequest } from './model/index.ts'
import type { Replica } from './raft/index.ts'
import { ReplicaCopy, splitGroupId } from './recovery/index.ts'
import type { StateMachine } from './state/index.ts'

/** How long a replayed log stays in memory at least after its last use. */
const KEPT_MS = 5 * 60_000
const POLL_MS = 20
const CALL_MS = 3_000

interface Replayed {
  readonly position: string
  readonly machine: Promise<StateMachine>
  isUsed: boolean
}

interface OpenReplicas {
  readonly groups: readonly string[]
  replica(group: string): Replica | undefined
}

/**
 * Reads a group's state from one replica, without a quorum.
 *
 * Only a leader can tell a replica what is committed. So a restarted replica applies nothing after its snapshot, and a
 * follower may not have applied the last acknowledged command. Such a replica's log is replayed into a separate
 * service, which leaves the replica itself untouched. The result can include commands that were in progress when the
 * quorum was lost, and that a later leader discards.
 */
export class StaleReads {
  readonly #replicas: OpenReplicas
  readonly #env: () => GroupEnv
  readonly #replayed = new Map<Replica, Replayed>()

  constructor(replicas: OpenReplicas, env: () => GroupEnv) {
    this.#replicas = replicas
    this.#env = env
  }

  /** Returns the latest state that this node has of a group. Callers must not change it. */
  async serviceOf(kind: string, name: string): Promise<AnyService | undefined> {
    return (await this.#machineOf(`${kind}.${name}`))?.service
  }

  /** Asks one node's replica of the group `KIND.NAME`. Throws `GROUP_UNREACHABLE` if it has none or is silent. */
  async read<Reply>(
    peer: PeerId,
    group: string,
    query: DefinedValue,
    reply: Shape<Reply>,
  ): Promise<{ readonly index: number; readonly reply: Reply }> {
    const env = this.#env()
    const request = { type: 'read', group, query, isStale: true } as const
    const answer = await (peer === env.self
      ? this.answer(peer, request)
      : env.call(peer, request, { timeoutMs: CALL_MS }).catch(() => undefined))
    if (answer?.type === 'failed') throw errorFromRecord(answer.error)
    if (answer?.type !== 'done')
      throw new RoostError('GROUP_UNREACHABLE', `no replica of group ${group} answered`, { certain: true })
    const result = shape.record({ index: shape.integer(), reply: (value: unknown) => value as DefinedValue })(
      answer.result,
      'result',
    )
    return { index: result.index, reply: reply(result.reply, 'reply') }
  }

  /** Returns the commands that the local replica has stored but not applied. The leader may have acknowledged them. */
  unappliedOf(kind: string, name: string): DefinedValue[] {
    const core = this.#replicaOf(`${kind}.${name}`)?.core
    if (!core) return []
    const commands: DefinedValue[] = []
    for (
      let index = Math.max(core.machine.appliedIndex, core.log.baseIndex) + 1;
      index <= core.log.lastIndex;
      index++
    ) {
      const entry = core.log.at(index)
      if (entry?.type === 'command') commands.push(entry.command)
    }
    return commands
  }

  async answer(from: PeerId, { group, query }: ReplicaRequest & { readonly type: 'read' }): Promise<ReplicaReply> {
    const machine = this.#replicaOf(group)?.core.machine.service.readStale && (await this.#machineOf(group))
    return machine ? machine.readStale(query, from) : { type: 'no-member' }
  }

  #replicaOf(group: string): Replica | undefined {
    const id = this.#replicas.groups.find((one) => splitGroupId(one).group === group)
    return id === undefined ? undefined : this.#replicas.replica(id)
  }

  async #machineOf(group: string): Promise<StateMachine | undefined> {
    while (this.#replicaOf(group)?.core.isCurrent === false) await this.#env().sleep(POLL_MS)
    const replica = this.#replicaOf(group)
    if (!replica || replica.core.log.lastIndex === 0) return undefined
    const { machine, log } = replica.core
    if (machine.appliedIndex === log.lastIndex || (replica.isLed && machine.appliedIndex > log.baseIndex))
      return machine
    return this.#replay(replica) ?? machine
  }

  #replay(replica: Replica): Promise<StateMachine> | undefined {
    const { machine: live, log } = replica.core
    const position = `${log.lastIndex} ${log.termAt(log.lastIndex)}`
    const known = this.#replayed.get(replica)
    if (known?.position === position) {
      known.isUsed = true
      return known.machine
    }
    const blank = live.service.blank?.()
    if (!blank) return undefined
    const machine = ReplicaCopy.of(replica).replay(blank, () => this.#env().sleep(0))
    this.#replayed.set(replica, { position, machine, isUsed: true })
    machine.catch(() => this.#replayed.delete(replica))
    // This rejects when the node stops.
    if (!known) this.#forgetWhenIdle(replica).catch(() => {})
    return machine
  }

  async #forgetWhenIdle(replica: Replica): Promise<void> {
    for (let known = this.#replayed.get(replica); known?.isUsed; known = this.#replayed.get(replica)) {
      known.isUsed = false
      await this.#env().sleep(KEPT_MS)
    }
    this.#replayed.delete(replica)
  }
}
