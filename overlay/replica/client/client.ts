import type { AbortSignalLike, PeerId } from '../../env/index.ts'
import { errorFromRecord, RoostError } from '../../error/index.ts'
import { backoffMs } from '../../util/index.ts'
import { MemberSearch } from './member-search.ts'
import type { DefinedValue, ReplicaReply, ReplicaRequest } from '../model/index.ts'
import { ClientSession } from './client-session.ts'
import { SESSION_MS } from '../state/index.ts'
import type { GroupClientDependencies, GroupClientOptions, GroupEnv } from './options.ts'

const GROUP_CLIENT_DEFAULTS: GroupClientOptions = {
  attemptMs: 1_000,
  backoffMsMin: 20,
  backoffMsMax: 500,
  inFlightCountMax: 128,
  waitingCountMax: 4_096,
}

/**
 * How far an attempt can grow beyond `attemptMs`. A slow link or a busy leader needs more time, but a dead leader then
 * delays a failover for longer.
 */
const ATTEMPT_FACTOR_MAX = 4
/** An attempt gets this many times as long as the last reply took. */
const REPLY_FACTOR = 3

export interface AskOptions {
  readonly timeoutMs: number
  readonly signal?: AbortSignalLike
}

export interface ChangeOptions extends AskOptions {
  /**
   * Refuses a removal that would leave fewer voters, which guards against two clients each removing a different surplus
   * member. Default: 1.
   */
  readonly votersCountMin?: number
}

/**
 * A client that makes a group look like one server. It finds the members, follows the leader and retries after
 * failures. Sessions make each command apply only once (dissertation 6.3), so a failover is just a delay.
 *
 * A timeout throws `GROUP_UNREACHABLE`, which is certain only if no member was reached, because a sent request can
 * still arrive. `SESSION_EXPIRED` means that the group evicted the session and the outcome is unknown. The service's
 * own errors are passed through.
 */
export class GroupClient<Command, Reply, Query = Command> {
  readonly #dependencies: GroupClientDependencies<Reply>
  readonly #options: GroupClientOptions
  readonly #search: MemberSearch
  #session: Promise<ClientSession> | undefined
  #usedMs = 0
  /** How long the last successful attempt took. */
  #replyMs = 0

  constructor(dependencies: GroupClientDependencies<Reply>, options: Partial<GroupClientOptions> = {}) {
    this.#dependencies = dependencies
    this.#options = { ...GROUP_CLIENT_DEFAULTS, ...options }
    this.#search = new MemberSearch(dependencies)
  }

  /** Applies a command exactly once and returns its result. */
  async execute(command: Command, { timeoutMs, signal }: AskOptions): Promise<Reply> {
    const untilMs = this.#env.nowMs + timeoutMs
    const { session, opening } = await this.#sessionUntil(untilMs, signal)
    const sequence = await session.begin(untilMs)
    try {
      const reply = await this.#ask(
        (group) => ({
          type: 'command',
          group,
          session: session.id,
          sequence,
          settled: session.settled,
          command: command as DefinedValue,
        }),
        untilMs,
        signal,
      )
      if (reply.type === 'done' && reply.isSingleCopy) this.#dependencies.onSingleCopy?.()
      if (reply.type !== 'expired') return this.#read(reply)
      if (this.#session === opening) this.#session = undefined
      const message = `the session with group ${this.#group} expired; the command may have been applied`
      throw new RoostError('SESSION_EXPIRED', message, { certain: false })
    } finally {
      session.end(sequence)
    }
  }

  /** Performs a linearizable read. */
  async read(query: Query, { timeoutMs, signal }: AskOptions): Promise<Reply> {
    const untilMs = this.#env.nowMs + timeoutMs
    const reply = await this.#ask(
      (group) => ({ type: 'read', group, query: query as DefinedValue }),
      untilMs,
      signal,
    ).catch(rethrowAsCertain)
    return this.#read(reply)
  }

  /**
   * Adds a voter or removes a member and waits for the commit. Throws `CONFLICT` if the group is full or would be too
   * small.
   */
  async change(
    action: 'add' | 'remove',
    peer: PeerId,
    { timeoutMs, signal, votersCountMin }: ChangeOptions,
  ): Promise<void> {
    const untilMs = this.#env.nowMs + timeoutMs
    this.#requireDone(
      await this.#ask(
        (group) => ({ type: 'change', group, action, peer, ...(votersCountMin && { votersCountMin }) }),
        untilMs,
        signal,
      ),
    )
  }

  /** Transfers leadership to another voter. */
  async handOver(to: PeerId, { timeoutMs, signal }: AskOptions): Promise<void> {
    const untilMs = this.#env.nowMs + timeoutMs
    this.#requireDone(await this.#ask((group) => ({ type: 'hand-over', group, to }), untilMs, signal))
  }

  get #env(): GroupEnv {
    return this.#dependencies.env
  }
  get #group(): string {
    return this.#dependencies.group
  }

  /** Returns the session, opening one if needed. If another caller's attempt fails, tries again until `untilMs`. */
  async #sessionUntil(
    untilMs: number,
    signal: AbortSignalLike | undefined,
  ): Promise<{ readonly session: ClientSession; readonly opening: Promise<ClientSession> }> {
    for (;;) {
      const isOwn = this.#isSessionStale()
      if (isOwn) this.#session = this.#openSession(untilMs, signal)
      const opening = this.#session!
      try {
        return { session: await opening, opening }
      } catch (thrown) {
        if (this.#session === opening) this.#session = undefined
        if (isOwn || this.#env.nowMs >= untilMs || signal?.aborted) throw thrown
      }
    }
  }

  /** Returns whether the session is missing or may have expired, and records this use. */
  #isSessionStale(): boolean {
    const idleMs = this.#env.nowMs - this.#usedMs
    this.#usedMs = this.#env.nowMs
    return this.#session === undefined || idleMs > SESSION_MS / 2
  }

  async #openSession(untilMs: number, signal: AbortSignalLike | undefined): Promise<ClientSession> {
    const reply = await this.#ask((group) => ({ type: 'open', group }), untilMs, signal).catch(rethrowAsCertain)
    if (reply.type === 'failed') throw errorFromRecord(reply.error)
    if (reply.type !== 'opened') throw this.#unexpectedReplyError(reply)
    return new ClientSession(reply.session, this.#env, this.#options)
  }

  /** Tries members in turn until one gives a final reply. */
  async #ask(
    make: (group: string) => ReplicaRequest,
    untilMs: number,
    signal: AbortSignalLike | undefined,
  ): Promise<ReplicaReply> {
    const { backoffMsMin, backoffMsMax } = this.#options
    const timedOut: PeerId[] = []
    let isCertain = true
    let retriesCount = 0
    for (;;) {
      const target = this.#search.next()
      const leftMs = untilMs - this.#env.nowMs
      if (signal?.aborted)
        throw new RoostError('CANCELLED', `the request to group ${this.#group} was cancelled`, { certain: isCertain })
      if (leftMs <= 0) throw this.#timeoutError(isCertain)
      if (target === undefined) {
        if (this.#search.hasResolved) {
          const delayMs = backoffMs(retriesCount++, backoffMsMin, backoffMsMax)
          await this.#env.sleep(Math.min(leftMs, delayMs * (0.5 + 0.5 * this.#env.rng.real())))
        }
        await this.#search.startRound()
        continue
      }
      const startMs = this.#env.nowMs
      const timeoutMs = Math.min(leftMs, this.#attemptMs(timedOut.filter((peer) => peer === target).length))
      const reply = await this.#search.ask(target, make(this.#group), { timeoutMs, signal })
      if (reply instanceof RoostError) {
        isCertain &&= reply.certain
        if (reply.code === 'CALL_TIMEOUT') timedOut.push(target)
      } else if (isFinal(reply)) {
        this.#replyMs = this.#env.nowMs - startMs
        return reply
      } else isCertain = false
    }
  }

  /** Returns the time for one attempt. It doubles after every second timeout of a member, which may only be slow. */
  #attemptMs(timeoutsCount: number): number {
    const { attemptMs } = this.#options
    const usualMs = Math.max(attemptMs, Math.ceil(REPLY_FACTOR * this.#replyMs))
    return Math.min(ATTEMPT_FACTOR_MAX * attemptMs, usualMs * 2 ** Math.floor(timeoutsCount / 2))
  }

  #read(reply: ReplicaReply): Reply {
    if (reply.type === 'done') return this.#dependencies.reply(reply.result, 'reply')
    throw reply.type === 'failed' ? errorFromRecord(reply.error) : this.#unexpectedReplyError(reply)
  }

  #requireDone(reply: ReplicaReply): void {
    if (reply.type !== 'done')
      throw reply.type === 'failed' ? errorFromRecord(reply.error) : this.#unexpectedReplyError(reply)
  }

  #unexpectedReplyError(reply: ReplicaReply): RoostError {
    return new RoostError('MESSAGE_MALFORMED', `unexpected reply "${reply.type}" from group ${this.#group}`, {
      certain: false,
    })
  }

  #timeoutError(isCertain: boolean): RoostError {
    return new RoostError('GROUP_UNREACHABLE', `group ${this.#group} did not answer in time`, {
      certain: isCertain,
      data: { group: this.#group },
    })
  }
}

/** Returns whether a reply is the group's decision, as opposed to a redirect or a request to retry. */
function isFinal({ type }: ReplicaReply): boolean {
  return type !== 'busy' && type !== 'no-member' && type !== 'not-leader'
}

/** Rethrows an error as certain, for requests that have no side effects. */
function rethrowAsCertain(thrown: unknown): never {
  if (!(thrown instanceof RoostError) || thrown.certain) throw thrown
  const { code, message, data, hint } = thrown
  throw new RoostError(code, message, { cause: thrown, certain: true, hint, ...(data && { data }) })
}
