import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { AbortSignalLike, GroupAsker, Groups, PeerId } from '../../../overlay/index.ts'
import { ASK, BATCH_COUNT_MAX, DEFAULT_SPACE, PERSONAL_GROUP, SPACE_KIND } from './limits.ts'
import { spaceReply, type GroupCommand, type GroupQuery } from './messages.ts'
import type { QueryOf, ReplyOf, SharedObject, SpaceCommand, SpaceQuery, SpaceReply } from './messages.ts'
import { directedTo, spaceNameOf, type SpaceAddress } from './space-names.ts'
import { requireWellFormed } from './space-replica.ts'

/** The pause before a follower reads again, if it could not wait at the leader. */
const RETRY_MS = 250
/** The limit on the round trips of one read. Each brings at least one object. */
const READ_ROUNDS_MAX = 2 * BATCH_COUNT_MAX

type Group = GroupAsker<GroupCommand, SpaceReply, GroupQuery>

export interface ClientPorts {
  readonly groups: Pick<Groups, 'client'>
  /** Calls `SpaceHost.waitForChange` on a node. */
  waitAt(node: PeerId, address: SpaceAddress, revision: number): Promise<void>
  sleep(delayMs: number): Promise<void>
}

/** A node's client of one space, wherever its replicas are. */
export class SpaceClient {
  readonly address: SpaceAddress
  readonly #name: string
  readonly #ports: ClientPorts
  /** Pending long polls, which all followers at the same revision share. */
  readonly #waits = new Map<string, Promise<void>>()
  #group: Group | undefined

  constructor(address: SpaceAddress, ports: ClientPorts) {
    this.address = address
    this.#name = address.group === PERSONAL_GROUP ? DEFAULT_SPACE : spaceNameOf(address)
    this.#ports = ports
  }

  /** Applies a command once. If the error is not `certain`, the command may have been applied. */
  async execute(command: SpaceCommand): Promise<ReplyOf<'outcome'>> {
    requireWellFormed(command)
    return this.#ask('outcome', (group) => group.execute(directedTo(this.address, command), ASK))
  }

  read<Query extends SpaceQuery>(query: Query, timeoutMs: number = ASK.timeoutMs): Promise<ReplyOf<Query['type']>> {
    return this.#ask<Query['type']>(query.type, (group) =>
      group.read(directedTo<SpaceQuery>(this.address, query), { timeoutMs }),
    )
  }

  /** Lists the personal spaces in the group. */
  async listPersonal(timeoutMs: number): Promise<ReplyOf<'members'>['spaces']> {
    const spaces: ReplyOf<'members'>['spaces'][number][] = []
    for (;;) {
      const after = spaces.at(-1)?.member
      const page = await this.#ask<'members'>('members', (group) =>
        group.read({ type: 'members', ...(after && { after }) }, { timeoutMs }),
      )
      spaces.push(...page.spaces)
      if (page.isComplete) return spaces
    }
  }

  /** Reads objects as of one revision. If they need several replies, those that change meanwhile are fetched again. */
  async get(by: PeerId, keys: readonly string[]): Promise<{ revision: number; objects: SharedObject[] }> {
    const fetched = new Map<string, SharedObject>()
    for (let round = 0; round < READ_ROUNDS_MAX; round++) {
      const known = keys.map((key) => ({ key, version: fetched.get(key)?.version ?? 0 }))
      const { revision, objects, versions } = await this.read({ type: 'get', by, known })
      for (const object of objects) fetched.set(object.key, object)
      for (const [index, key] of keys.entries()) if (fetched.get(key)?.version !== versions[index]) fetched.delete(key)
      if (keys.every((key, index) => fetched.has(key) || versions[index] === 0))
        return { revision, objects: keys.flatMap((key) => fetched.get(key) ?? []) }
    }
    throw new RoostError('BUSY', 'the objects change faster than they can be read', { hint: 'read fewer at a time' })
  }

  /**
   * Yields consecutive pages of history, starting with `first`, the reply to `query`. Every page comes from a
   * linearizable read. The long poll between two reads is only a hint, so its failure loses nothing.
   */
  async *follow(
    query: QueryOf<'history'>,
    first: ReplyOf<'history'>,
    signal: Pick<AbortSignalLike, 'aborted'>,
  ): AsyncGenerator<ReplyOf<'history'>, void, void> {
    for (let page = first; ; page = await this.read({ ...query, after: page.revision })) {
      yield page
      if (page.isComplete) await this.#waitAfter(page)
      if (signal.aborted) return
    }
  }

  #waitAfter({ leader, revision }: ReplyOf<'history'>): Promise<void> {
    const { waitAt, sleep } = this.#ports
    const key = `${leader} ${revision}`
    const wait =
      this.#waits.get(key) ??
      waitAt(leader, this.address, revision)
        .catch(() => sleep(RETRY_MS))
        .finally(() => this.#waits.delete(key))
    this.#waits.set(key, wait)
    return wait
  }

  async #ask<Type>(type: Type, send: (group: Group) => Promise<SpaceReply>): Promise<ReplyOf<Type>> {
    try {
      const reply = await send((this.#group ??= this.#ports.groups.client(SPACE_KIND, this.address.group, spaceReply)))
      if (reply.type === type) return reply as ReplyOf<Type>
      throw new RoostError('MESSAGE_MALFORMED', `space ${this.#name} sent an unexpected reply`, { certain: false })
    } catch (cause) {
      const { code, certain } = asRoostError(cause)
      if (code !== 'GROUP_UNREACHABLE') throw cause
      // Resolve the name again, because an admin may replace a group that is lost.
      this.#group = undefined
      throw new RoostError(code, `a majority of the replicas of space ${this.#name} cannot be reached`, {
        cause,
        certain,
        hint: '`roost doctor` names their machines; start them, or run `roost recover` if they are revoked or lost for good',
      })
    }
  }
}
