import { joinersOf, replicasOf, RoostError, shape, weigh } from '../../../overlay/index.ts'
import type {
  ApplyContext,
  CommandHold,
  DefinedValue,
  GroupState,
  PeerId,
  ReplicatedService,
  Runtime,
} from '../../../overlay/index.ts'
import { PERSONAL_GROUP, WRITE_WEIGHT_MAX } from './limits.ts'
import { groupCommand, groupQuery, type GroupCommand, type GroupQuery } from './messages.ts'
import type { ObjectRow, QueryOf, ReplyOf, SharedObject, SpaceCommand, SpaceQuery, SpaceReply } from './messages.ts'
import { takePage } from './page.ts'
import type { SpaceAddress } from './space-names.ts'
import { SpaceState } from './space-state.ts'

/** The limit on the nesting of a value, so that every reader can parse and print it. */
const DEPTH_MAX = 64

/** In a snapshot, this starts the chunks of a personal space. */
const personalChunk = shape.record({ member: shape.optional(shape.peerId) })

export interface ReplicaHost {
  readonly runtime: Pick<Runtime, 'self' | 'nowMs'>
  group(): GroupState | undefined
  /** Throws `DENIED` unless the request, which `peer` has sent, is allowed. */
  authorize(request: SpaceCommand | SpaceQuery, peer: PeerId, state: SpaceState): void
  onApplied(): void
}

/**
 * One replica of a space. On the leader, it checks requests and answers queries. The replica of `PERSONAL_GROUP` has no
 * space of its own, and passes each request on to that of a member.
 */
export class SpaceReplica implements ReplicatedService<GroupCommand, SpaceReply, GroupQuery> {
  readonly command = groupCommand
  readonly query = groupQuery
  state: SpaceState
  /** The personal spaces that have ever been created, by member. */
  readonly personal = new Map<PeerId, SpaceReplica>()
  readonly #host: ReplicaHost
  #appliedMs: number

  constructor(address: SpaceAddress, host: ReplicaHost) {
    this.state = new SpaceState(address)
    this.#host = host
    this.#appliedMs = host.runtime.nowMs
  }

  /** An estimate of the group's time. */
  get groupMs(): number {
    return this.state.atMs + this.#host.runtime.nowMs - this.#appliedMs
  }

  /** Returns a member's space, which is blank if it has not been created, or without a member this replica's own. */
  of(member: PeerId | undefined): SpaceReplica {
    if (member === undefined) return this
    return this.personal.get(member) ?? new SpaceReplica({ ...this.state.address, member }, this.#host)
  }

  admit(command: GroupCommand, peer: PeerId): void {
    const { group, member } = this.state.address
    if (member === undefined && (command.type === 'personal') !== (group === PERSONAL_GROUP))
      throw new RoostError('DENIED', `group ${PERSONAL_GROUP} holds the members' default spaces, and nothing else`)
    if (command.type === 'personal') return this.of(command.member).admit(command.request, peer)
    this.#host.authorize(command, peer, this.state)
    requireWellFormed(command)
  }

  /** Delays the creation until the first replicas have joined, so that no write is acknowledged by one machine alone. */
  hold(command: GroupCommand): CommandHold {
    const { type } = command.type === 'personal' ? command.request : command
    if (type !== 'create' || this.state.settings || this.personal.size > 0) return undefined
    const configuration = this.#host.group()?.configuration
    return replicasOf(configuration).length === 1 && joinersOf(configuration).length > 0 ? 'busy' : undefined
  }

  apply(command: GroupCommand, context: ApplyContext): SpaceReply {
    if (command.type === 'personal') {
      const space = this.of(command.member)
      if (command.request.type === 'create') this.personal.set(command.member, space)
      return space.apply(command.request, context)
    }
    try {
      return this.state.apply(command, context)
    } finally {
      // Objects can expire even if the command fails.
      this.#appliedMs = this.#host.runtime.nowMs
      this.#host.onApplied()
    }
  }

  read(query: GroupQuery, peer: PeerId): SpaceReply {
    if (query.type === 'personal') return this.of(query.member).read(query.request, peer)
    if (query.type === 'members') return this.#listPersonal(query.after)
    const { revision, objects } = this.state
    const settings = this.state.requireSettings()
    this.#host.authorize(query, peer, this.state)
    switch (query.type) {
      case 'info': {
        const replicas = replicasOf(this.#host.group()?.configuration)
        return { type: 'info', settings, revision, objectsCount: objects.size, bytes: objects.bytes, replicas }
      }
      case 'get': {
        const changed = query.known.flatMap(({ key, version }) => {
          const row = objects.get(key)
          return row && row.version !== version ? this.#objectOf([key, row]) : []
        })
        const versions = query.known.map(({ key }) => objects.versionOf(key))
        return { type: 'get', revision, objects: takePage(changed).items, versions }
      }
      case 'list': {
        const { items, isComplete } = takePage(this.#matching(query), query.count)
        return { type: 'list', revision, objects: items, isComplete }
      }
      case 'history':
        return this.#history(query)
    }
  }

  *snapshot(): Generator<DefinedValue, void, void> {
    yield* this.state.snapshot()
    for (const [member, { state }] of this.personal) {
      yield { type: 'personal', member }
      yield* state.snapshot()
    }
  }

  restore(): (chunk: DefinedValue) => void {
    this.state = new SpaceState(this.state.address)
    this.personal.clear()
    let loading = this.state
    return (chunk) => {
      const { member } = personalChunk(chunk, 'chunk')
      if (member === undefined) return loading.load(chunk)
      const space = this.of(member)
      this.personal.set(member, space)
      loading = space.state
    }
  }

  #listPersonal(after: PeerId = ''): ReplyOf<'members'> {
    const spaces = [...this.personal]
      .flatMap(([member, { state }]) =>
        state.settings && member > after ? { member, others: state.settings.others } : [],
      )
      .sort((one, other) => (one.member < other.member ? -1 : 1))
    const { items, isComplete } = takePage(spaces)
    return { type: 'members', spaces: items, isComplete }
  }

  #history({ filter, after = this.state.revision }: QueryOf<'history'>): ReplyOf<'history'> {
    const { state } = this
    const kind = filter.type === 'topic' ? 'messages' : 'changes'
    if (!state.includes(after))
      throw new RoostError(
        'HISTORY_TRIMMED',
        `space ${state.name} has no revision ${after}; a recovery may have lost it`,
      )
    if (after > 0 && after < state[kind].trimmedRevision)
      throw new RoostError('HISTORY_TRIMMED', `space ${state.name} no longer has all ${kind} after revision ${after}`)
    const { items, isComplete } = takePage(state[kind].after(after, filter))
    const revision = isComplete ? state.revision : (items.at(-1)?.revision ?? after)
    return { type: 'history', revision, entries: items, isComplete, leader: this.#host.runtime.self }
  }

  *#matching({ prefix, after }: QueryOf<'list'>): Generator<SharedObject, void, void> {
    for (const entry of this.state.objects.withPrefix(prefix, after)) yield this.#objectOf(entry)
  }

  #objectOf([key, { deadlineMs, ...row }]: [string, ObjectRow]): SharedObject {
    if (deadlineMs === undefined) return { key, ...row }
    return { key, ...row, expiresInMs: Math.max(0, Math.floor(deadlineMs - this.groupMs)) }
  }
}

/** Throws unless a command is small enough, writes each key once and has only valid JSON. */
export function requireWellFormed(command: SpaceCommand): void {
  if (weigh(command) > WRITE_WEIGHT_MAX)
    throw new RoostError('MESSAGE_TOO_LARGE', `the write exceeds the limit of ${WRITE_WEIGHT_MAX / 1024} KiB`, {
      hint: 'split it, or put large data on a volume and share its path',
    })
  if (command.type === 'publish') for (const json of command.messages) requireJson(json)
  const keys = new Set<string>()
  for (const write of command.type === 'transact' ? command.writes : []) {
    if (keys.has(write.key))
      throw new RoostError('USAGE', `the transaction writes ${JSON.stringify(write.key)} twice`, {
        hint: 'name each key only once among put, delete and renew',
      })
    keys.add(write.key)
    if (write.type === 'put') requireJson(write.json)
  }
}

function requireJson(json: string): void {
  try {
    if (Number.isFinite(weigh(JSON.parse(json), DEPTH_MAX))) return
  } catch {
    // Fall through to the error below.
  }
  throw new RoostError('USAGE', `a value must be JSON with at most ${DEPTH_MAX} levels of nesting`)
}
