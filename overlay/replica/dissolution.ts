import type { PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { backoffMs, BoundedMap } from '../util/index.ts'
import type { GroupEnv } from './client/index.ts'
import { GROUP_COUNT_MAX, peersOf, type ReplicaReply, type ReplicaRequest } from './model/index.ts'
import type { Replica } from './raft/index.ts'
import { splitGroupId, type RecoveryHost } from './recovery/index.ts'

/** How long a dissolved replica stays open, so that the leader's heartbeats tell the others about the commit. */
const LINGER_MS = 1_500
/** The range of intervals at which a replica without a leader asks for its group's tombstone. */
const ASK_MS_MIN = 2_000
const ASK_MS_MAX = 30_000
const CALL_MS = 2_000
/** How many nodes a replica asks if it knows no members. */
const NEIGHBOURS_COUNT_MAX = 16
/** How long clients avoid an id after a peer has reported it as dissolved. */
const REPORT_MS = 60_000

export interface Tombstone {
  readonly group: string
  /** The result of `ReplicatedService.remains`. It is empty if this node missed the last command. */
  readonly remains: readonly string[]
}

/** A node's tombstones, by `KIND.NAME`. */
export interface Tombstones {
  get(name: string): readonly Tombstone[] | undefined
  /** Resolves when the tombstones are durable. */
  set(name: string, tombstones: readonly Tombstone[]): unknown
}

export interface DissolutionHost extends Pick<
  RecoveryHost,
  'log' | 'kinds' | 'stored' | 'replica' | 'close' | 'delete'
> {
  readonly env: GroupEnv
  readonly tombstones: Tombstones
  connected(): readonly PeerId[]
}

/**
 * Frees the replicas of groups that have ended. A service ends its group with an irreversible command, so Raft orders
 * the end with all other commands. Each replica that applies it stores a tombstone and then deletes itself. A replica
 * that missed it never finds a leader again, and asks the other members for their tombstones. The group's name can
 * then be used by a group with a new id.
 */
export class GroupDissolution {
  readonly #host: DissolutionHost
  readonly #lingeringUntilMs = new WeakMap<Replica, number>()
  readonly #leaderless = new WeakMap<Replica, { readonly askAtMs: number; readonly askedCount: number }>()
  readonly #reportedMs = new BoundedMap<string, number>(GROUP_COUNT_MAX)
  readonly #busy = new Set<string>()

  constructor(host: DissolutionHost) {
    this.#host = host
  }

  /** Advances this node's replicas of a kind in the background. Call it every few seconds. */
  sweep(kind: string): void {
    const host = this.#host
    for (const group of host.stored()) {
      const [replica, id] = [host.replica(group), splitGroupId(group)]
      // The order to rebuild a group ties its name to one id for good.
      if (!replica || id.kind !== kind || id.isRebuilt || this.#busy.has(group)) continue
      this.#busy.add(group)
      void this.#advance(group, replica)
        .catch((error: unknown) => host.log.warn({ group, error }, 'failed to free a dissolved replica'))
        .finally(() => this.#busy.delete(group))
    }
  }

  /** Returns whether one of the peers has a tombstone for `KIND.NAME` with this id, as its group or in its remains. */
  async isConfirmedBy(peers: readonly PeerId[], name: string, id: string): Promise<boolean> {
    const { env } = this.#host
    if (peers.includes(env.self) && this.#has(name, id)) return true
    const request = { type: 'read', group: name, query: id, isTombstone: true } as const
    const confirm = async (peer: PeerId): Promise<boolean> => {
      const reply = await env.call(peer, request, { timeoutMs: CALL_MS })
      return (reply.type === 'done' && reply.result === true) || Promise.reject(new Error('unknown'))
    }
    return Promise.any(peers.filter((peer) => peer !== env.self).map(confirm)).catch(() => false)
  }

  /** Answers a request for a group that is not open here, if a tombstone applies to it. */
  answer(request: ReplicaRequest): ReplicaReply | undefined {
    if (request.type === 'read' && request.isTombstone) {
      const isKnown = typeof request.query === 'string' && this.#has(request.group, request.query)
      return isKnown ? { type: 'done', result: true } : undefined
    }
    if (!this.#hasTombstone(request.group)) return undefined
    const { code, message, hint } = new RoostError('GROUP_DISSOLVED', `group ${request.group} no longer exists`)
    return { type: 'failed', error: { code, message, hint, certain: true } }
  }

  /** Returns whether to accept an invitation. Plugins find replicas by name, so a predecessor must go first. */
  mayJoin(group: string): boolean {
    const host = this.#host
    const isPredecessor = (other: string): boolean =>
      other !== group &&
      splitGroupId(other).group === splitGroupId(group).group &&
      host.replica(other)?.core.machine.service.remains !== undefined
    return !this.#hasTombstone(group) && !host.stored().some(isPredecessor)
  }

  /** Notes a peer's claim that a group is dissolved. It affects only how names are resolved. */
  report(group: string): void {
    this.#reportedMs.renew(group, this.#host.env.nowMs)
  }

  /** Returns whether clients should ignore a directory record or a local replica with this id. */
  isObsolete(group: string): boolean {
    return this.#host.env.nowMs - (this.#reportedMs.get(group) ?? -Infinity) < REPORT_MS
  }

  async #advance(group: string, replica: Replica): Promise<void> {
    const { env } = this.#host
    const untilMs = this.#lingeringUntilMs.get(replica)
    if (untilMs !== undefined) return env.nowMs < untilMs ? undefined : this.#discard(group)
    const remains = replica.core.isCurrent && replica.core.machine.service.remains?.()
    if (remains) {
      await this.#record({ group, remains })
      this.#lingeringUntilMs.set(replica, env.nowMs + LINGER_MS)
    } else if (replica.isLed) this.#leaderless.delete(replica)
    else await this.#askMembers(group, replica)
  }

  async #askMembers(group: string, replica: Replica): Promise<void> {
    const { env, connected } = this.#host
    const { askAtMs = 0, askedCount = 0 } = this.#leaderless.get(replica) ?? {}
    if (env.nowMs < askAtMs) return
    const delayMs = backoffMs(askedCount, ASK_MS_MIN, ASK_MS_MAX)
    this.#leaderless.set(replica, { askAtMs: env.nowMs + delayMs, askedCount: askedCount + 1 })
    const [{ log }, name] = [replica.core, splitGroupId(group).group]
    if (log.lastIndex === 0) {
      // An empty replica has nothing to lose and can be invited again, so any node's word will do.
      const isDissolved = await this.isConfirmedBy(connected().slice(0, NEIGHBOURS_COUNT_MAX), name, group)
      if (isDissolved && log.lastIndex === 0) await this.#discard(group)
    } else if (await this.isConfirmedBy([env.self, ...peersOf(log.configuration)], name, group)) {
      await this.#record({ group, remains: [] })
      await this.#discard(group)
    }
  }

  async #record(tombstone: Tombstone): Promise<void> {
    const [{ tombstones }, name] = [this.#host, splitGroupId(tombstone.group).group]
    if (!this.#hasTombstone(tombstone.group)) await tombstones.set(name, [...(tombstones.get(name) ?? []), tombstone])
  }

  async #discard(group: string): Promise<void> {
    const [host, { kind, name }] = [this.#host, splitGroupId(group)]
    host.close(group)
    host.kinds.get(kind)?.onSetAside?.(name)
    await host.delete(group)
    host.log.info({ group }, 'freed the replica of a dissolved group')
  }

  #hasTombstone(group: string): boolean {
    return this.#has(splitGroupId(group).group, group)
  }

  #has(name: string, id: string): boolean {
    try {
      return (
        this.#host.tombstones.get(name)?.some(({ group, remains }) => group === id || remains.includes(id)) === true
      )
    } catch (error) {
      this.#host.log.warn({ group: name, error }, 'failed to read tombstones')
      return false
    }
  }
}
