import type { ApplicationDirectory, AskOptions, ChangeOptions, GroupAsker } from '../../overlay/contract/index.ts'
import {
  asRoostError,
  GroupClient,
  replicasOf,
  RoostError,
  type GroupDissolution,
  type GroupEnv,
  type PeerId,
  type Rebuild,
  type Replicas,
  type Shape,
} from '../../overlay/index.ts'
import { applicationOf, parseGroupId, type GroupId } from './group-id.ts'

/** The timeout for one directory lookup. */
const RESOLVE_MS = 1_500
/** The retry interval for a name that is not published yet. */
const RETRY_MS = 200

export interface GroupAskerDependencies<Reply> {
  readonly env: GroupEnv
  readonly applications: Pick<ApplicationDirectory, 'resolve'>
  readonly local: Replicas
  readonly reply: Shape<Reply>
  readonly onSingleCopy?: (() => void) | undefined
  readonly dissolution: GroupDissolution
  /** Set if the name can pass to another group; see `Groups.client`. */
  readonly onReplaced?: (() => void) | undefined
  /** The group to ask, if several have the name. */
  readonly id?: string | undefined
  /** Returns the group's id if this node has a replica of it. */
  readonly ownId: () => string | undefined
  /** Returns the names of the voters whose absence leaves a group without a quorum, as far as this node knows. */
  readonly missingVoters?: (group: string) => readonly string[]
  /** Returns why this node's replica has stopped, if it has. */
  readonly ownFailure?: () => RoostError | undefined
  /** Returns the order in force if the group has been rebuilt. No other generation may be asked then. */
  readonly rebuild: () => Rebuild | undefined
  /** Lists the successors in owners' orders that this node cannot judge. Their replicas also answer for the earlier id. */
  readonly claimed?: () => readonly string[]
}

/** The attribute in which a leader publishes its group's id. */
export const GROUP_ATTRIBUTE = 'GroupId'
export const MEMBERS_ATTRIBUTE = 'GroupMembers'

/** A group client that resolves the group's name once, and its members again whenever no known member is the leader. */
export class NamedGroup<Command, Reply, Query> implements GroupAsker<Command, Reply, Query> {
  readonly #dependencies: GroupAskerDependencies<Reply>
  readonly #name: GroupId
  #client: GroupClient<Command, Reply, Query> | undefined
  #successor: string | undefined
  #group: string | undefined
  /** A silent group that this client has left for another with its name. It returns if the local replica gets a leader. */
  #abandoned: string | undefined

  constructor(name: GroupId, dependencies: GroupAskerDependencies<Reply>) {
    this.#name = name
    this.#dependencies = dependencies
  }

  execute(command: Command, options: AskOptions): Promise<Reply> {
    return this.#with(options, (client, left) => client.execute(command, left))
  }
  read(query: Query, options: AskOptions): Promise<Reply> {
    return this.#with(options, (client, left) => client.read(query, left))
  }
  change(action: 'add' | 'remove', peer: PeerId, options: ChangeOptions): Promise<void> {
    return this.#with(options, (client, left) => client.change(action, peer, { ...options, ...left }))
  }
  handOver(to: PeerId, options: AskOptions): Promise<void> {
    return this.#with(options, (client, left) => client.handOver(to, left))
  }

  async #with<Result>(
    options: AskOptions,
    ask: (client: GroupClient<Command, Reply, Query>, left: AskOptions) => Promise<Result>,
  ): Promise<Result> {
    const successor = this.#dependencies.rebuild()?.successor ?? this.#dependencies.id
    if (successor !== this.#successor) {
      this.#successor = successor
      this.#client = successor === undefined ? undefined : this.#clientOf(successor)
    }
    if (this.#abandoned !== undefined && this.#dependencies.local.replica(this.#abandoned)?.isLed) {
      this.#abandoned = undefined
      this.#forgetGroup()
    }
    if (this.#client) return this.#explain(this.#watch(ask(this.#client, options)))
    const { env } = this.#dependencies
    const untilMs = env.nowMs + options.timeoutMs
    const group = await this.#explain(this.#find(untilMs, options.signal))
    this.#client ??= this.#clientOf(group)
    return this.#explain(this.#watch(ask(this.#client, { ...options, timeoutMs: Math.max(1, untilMs - env.nowMs) })))
  }

  /** Adds the failure of this node's replica, or the machines to switch on, to the error of a group without a quorum. */
  async #explain<Result>(request: Promise<Result>): Promise<Result> {
    const group = this.#group
    try {
      return await request
    } catch (thrown) {
      if (!(thrown instanceof RoostError) || thrown.code !== 'GROUP_UNREACHABLE') throw thrown
      const cause = this.#dependencies.ownFailure?.()
      if (cause)
        throw new RoostError(thrown.code, `${thrown.message}; this machine's replica has stopped: ${cause.message}`, {
          certain: thrown.certain,
          ...(thrown.data && { data: thrown.data }),
          hint: cause.hint,
          cause,
        })
      const down = group === undefined ? [] : (this.#dependencies.missingVoters?.(group) ?? [])
      if (down.length === 0) throw thrown
      throw new RoostError('GROUP_UNREACHABLE', `${thrown.message}: it has no quorum without ${down.join(', ')}`, {
        certain: thrown.certain,
        data: { ...thrown.data, down: [...down] },
        hint: 'switch on or upgrade what `roost nodes` does not list as alive; if a machine is lost for good, run `roost recover`',
      })
    }
  }

  /** Forgets the current group if the failure of a request shows that its name may have passed on. */
  #watch<Result>(request: Promise<Result>): Promise<Result> {
    const [group, { onReplaced, dissolution }] = [this.#group, this.#dependencies]
    if (!onReplaced || group === undefined || this.#successor !== undefined) return request
    return request.catch(async (thrown: unknown) => {
      const { code } = asRoostError(thrown)
      if (code === 'GROUP_DISSOLVED') dissolution.report(group)
      // The nodes that have the tombstone may all be down.
      else if (code === 'GROUP_UNREACHABLE' && (await this.#isSucceeded(group))) this.#abandoned = group
      else throw thrown
      if (this.#group === group) this.#forgetGroup()
      throw thrown
    })
  }

  async #isSucceeded(group: string): Promise<boolean> {
    const published = await this.#published().catch(() => [])
    return published.length > 0 && published.every(({ id }) => id !== group)
  }

  #forgetGroup(): void {
    this.#client = this.#group = undefined
    this.#dependencies.onReplaced?.()
  }

  #clientOf(group: string): GroupClient<Command, Reply, Query> {
    const { env, local, reply, rebuild, onSingleCopy } = this.#dependencies
    this.#group = group
    const resolve = async (): Promise<readonly PeerId[]> => {
      const own = local.status(group)
      const ofLog = replicasOf(own?.configuration)
      if (own?.leader !== undefined) return [own.leader, ...ofLog]
      const all = await this.#published()
      const claimed = this.#dependencies.claimed?.() ?? []
      const published = [...all.filter(({ id }) => id === group), ...all.filter(({ id }) => claimed.includes(id))]
      const rebuilder = rebuild()?.node
      return [...new Set([...published.flatMap(({ members }) => members), ...ofLog, ...(rebuilder ? [rebuilder] : [])])]
    }
    return new GroupClient<Command, Reply, Query>({ group, env, resolve, reply, local, onSingleCopy })
  }

  async #find(untilMs: number, signal: AskOptions['signal']): Promise<string> {
    const { env, ownId, rebuild, dissolution } = this.#dependencies
    for (;;) {
      const own = rebuild()?.successor ?? ownId()
      if (own !== undefined && own !== this.#abandoned && !dissolution.isObsolete(own)) return own
      const ids = await this.#currentIds()
      const fullName = applicationOf(this.#name)
      if (ids.size > 1)
        throw new RoostError('CONFLICT', `${ids.size} groups are named ${fullName}`, { data: { ids: [...ids] } })
      for (const id of ids) return id
      if (signal?.aborted)
        throw new RoostError('CANCELLED', `the request to group ${fullName} was cancelled`, { certain: true })
      if (env.nowMs + RETRY_MS >= untilMs)
        throw new RoostError('GROUP_UNREACHABLE', `group ${fullName} was not found`, { certain: true })
      await env.sleep(RETRY_MS)
    }
  }

  /** Returns the published ids, except those of dissolved groups whose records have not expired yet. */
  async #currentIds(): Promise<ReadonlySet<string>> {
    const { dissolution, onReplaced } = this.#dependencies
    const published = await this.#published().catch(() => [])
    if (onReplaced && new Set(published.map(({ id }) => id)).size > 1)
      for (const { id, members } of published)
        if (await dissolution.isConfirmedBy(members, applicationOf(this.#name), id)) dissolution.report(id)
    const ids = published.map(({ id }) => id).filter((id) => !dissolution.isObsolete(id))
    const claimed = this.#dependencies.claimed?.() ?? []
    // A claim never displaces a group that is still published.
    const unclaimed = ids.filter((id) => !claimed.includes(id))
    return new Set(unclaimed.length > 0 ? unclaimed : ids)
  }

  /** Returns the published groups with this name. Each member list starts with the leader that published it. */
  async #published(): Promise<{ readonly id: string; readonly members: readonly PeerId[] }[]> {
    const found = await this.#dependencies.applications.resolve(applicationOf(this.#name), { timeoutMs: RESOLVE_MS })
    return found.flatMap(({ publisher, attributes }) => {
      const id = attributes[GROUP_ATTRIBUTE]
      const members = attributes[MEMBERS_ATTRIBUTE]
      if (typeof id !== 'string' || !parseGroupId(id) || !Array.isArray(members)) return []
      return [{ id, members: [publisher, ...(members as readonly string[])] }]
    })
  }
}
