import type { Descriptor } from '../descriptor/index.ts'
import { Abort, type AbortSignalLike, type CallOptions, type PeerId } from '../env/index.ts'
import { asRoostError, RoostError } from '../error/index.ts'
import type { LiveReply } from '../live/index.ts'
import type { Plan } from '../layout/index.ts'
import { boxText } from './box-text.ts'
import type { Explanation, Rejection, SearchEnd } from './nodes.ts'
import { PendingRequests } from './pending-requests.ts'
import type { CandidateSource, CandidateStream } from './source.ts'
import { SearchTally } from './search-tally.ts'

export interface SearchOptions {
  /** The initial limit on parallel requests. Each reply raises it by one, up to `parallelCountMax`. */
  readonly parallelCount: number
  readonly parallelCountMax: number
  /** A request is hedged after `slowMs` and times out after `silentMs`. */
  readonly slowMs: number
  readonly silentMs: number
  /** The size of the random sample of candidates that a ranked query compares. */
  readonly rankedCountMax: number
}

export const SEARCH_DEFAULTS: SearchOptions = {
  parallelCount: 32,
  parallelCountMax: 256,
  slowMs: 300,
  silentMs: 2_000,
  rankedCountMax: 512,
}

/** The parameters of one search. */
export interface SearchRequest {
  /** The query, as text and as planned. */
  readonly where: string
  readonly plan: Plan
  /** The stop condition: a number of matches, or a number of nodes asked regardless of their replies. */
  readonly goal: { readonly matches: number } | { readonly asked: number }
  readonly timeoutMs: number
  readonly except: ReadonlySet<PeerId>
  readonly skipsStragglers?: boolean | undefined
}

export interface SearchDependencies {
  readonly source: CandidateSource
  /** Asks a node to evaluate the query. Rejects if it does not respond. */
  readonly ask: (candidate: Descriptor, limits: CallOptions) => Promise<LiveReply>
  readonly sleep: (delayMs: number) => Promise<void>
  readonly nowMs: () => number
  /** Returns the time within which a node should reply, if it has been measured. */
  readonly expectedMs?: (peer: PeerId) => number | undefined
  /** Called for each match as it arrives. An exception aborts the search. */
  readonly onMatch: (candidate: Descriptor, reply: Match) => void
  /** Called for each node that timed out. */
  readonly onSilent: (peer: PeerId) => void
}

export type Match = LiveReply & { readonly type: 'match' }

export interface SearchResult {
  readonly rejections: readonly Rejection[]
  readonly explanation: Explanation
}

/** The limit on candidates per search. Further ones are dropped, and the result is marked incomplete. */
const CANDIDATE_COUNT_MAX = 1_000_000

/**
 * The number of imaginary matches with which the match rate starts. With fewer, a few misses trigger a search of the
 * whole grid; with more, a selective query takes more rounds.
 */
const PRIOR_COUNT = 8

/** The least that a straggler is waited for. It outlasts a daemon's garbage collection, or a TCP retransmission. */
const STRAGGLER_MS_MIN = 600
/** A straggler gets this multiple of the slowest reply so far, because load or congestion may delay it too. */
const STRAGGLER_FACTOR = 3
/** A timer that fires later than this shows that the local machine is busy, and replies may be waiting unread. */
const LATE_MS_MAX = 50

/** The minimum sleep, which avoids spinning on a fraction of a millisecond. */
const SLEEP_MS_MIN = 1

/**
 * Queries candidates in parallel as they arrive, until there are enough matches, no candidates or no time. It asks no
 * more nodes than it still needs, except that it hedges a slow request with another candidate. When candidates run low
 * it fetches more in the background, scaled by the match rate so far.
 */
export class Search {
  readonly #dependencies: SearchDependencies
  readonly #request: SearchRequest
  readonly #options: SearchOptions
  readonly #startedMs: number
  readonly #deadlineMs: number
  readonly #stream: CandidateStream
  readonly #abort = new Abort()
  readonly #over = Promise.withResolvers<void>()
  readonly #tally = new SearchTally()
  /** Distinct candidates in arrival order. Those before `#nextIndex` have been asked. */
  readonly #candidates: Descriptor[] = []
  readonly #given = new Set<PeerId>()
  #nextIndex = 0
  readonly #open: PendingRequests
  #isSeeking = false
  #slowestReplyMs = 0
  /** Whether the source returned nothing new. */
  #isDry = false
  #isCut = false
  #explanation: Explanation | undefined
  #failure: unknown

  constructor(dependencies: SearchDependencies, aim: SearchRequest, options: SearchOptions) {
    this.#dependencies = dependencies
    this.#request = aim
    this.#options = options
    this.#open = new PendingRequests(options)
    this.#startedMs = dependencies.nowMs()
    this.#deadlineMs = this.#startedMs + aim.timeoutMs
    this.#stream = dependencies.source.seek(aim.plan, {
      where: aim.where,
      wantedCount: this.#goalCount,
      deadlineMs: this.#deadlineMs,
      signal: this.#abort,
      except: aim.except,
      onFound: (descriptors) => this.#take(descriptors),
      onRuledOut: (peers) => {
        if (!this.#isOver) this.#tally.ruleOut(peers)
      },
    })
  }

  /** Runs the search. Throws `CANCELLED` if `signal` aborts or the node stops, and rethrows errors from `onMatch`. */
  async run(signal?: AbortSignalLike): Promise<SearchResult> {
    const cancel = (): void => this.#end('cancelled')
    signal?.addEventListener('abort', cancel)
    if (signal?.aborted) cancel()
    this.#advance()
    void this.#watchTime()
    await this.#over.promise
    signal?.removeEventListener('abort', cancel)
    if (this.#failure !== undefined) throw this.#failure
    const explanation = this.#explanation!
    if (explanation.reason === 'cancelled')
      throw new RoostError('CANCELLED', 'the search was cancelled', { data: { explanation } })
    return { rejections: this.#tally.rejections, explanation }
  }

  get #isOver(): boolean {
    return this.#explanation !== undefined
  }

  get #goalCount(): number {
    const { goal } = this.#request
    return 'matches' in goal ? goal.matches : goal.asked
  }

  get #doneCount(): number {
    const { confirmedCount, doneCount } = this.#tally
    return 'matches' in this.#request.goal ? confirmedCount : doneCount
  }

  get #queuedCount(): number {
    return this.#candidates.length - this.#nextIndex
  }

  #advance(): void {
    if (this.#isOver) return
    if (this.#doneCount >= this.#goalCount) return this.#end('enough')
    if (this.#dependencies.nowMs() >= this.#deadlineMs) return this.#end('deadline')
    while (this.#queuedCount > 0 && this.#mayAskOneMore()) void this.#ask(this.#candidates[this.#nextIndex++]!)
    if (this.#mayFindMore()) void this.#seekMore()
    if (this.#queuedCount === 0 && this.#open.count === 0 && !this.#isSeeking) this.#end('nobody-left')
  }

  #mayAskOneMore(): boolean {
    const { parallelCount, parallelCountMax } = this.#options
    const atOnceCount = Math.min(parallelCountMax, parallelCount + this.#tally.answeredCount)
    const stillWanted = this.#goalCount - this.#doneCount
    return this.#open.count < atOnceCount && this.#open.promptCount < stillWanted
  }

  /** The number of results still missing if every queued candidate and prompt request succeeds. */
  get #missingCount(): number {
    return this.#goalCount - this.#doneCount - this.#queuedCount - this.#open.promptCount
  }

  #mayFindMore(): boolean {
    return !this.#isSeeking && !this.#isDry && !this.#isCut && !this.#stream.isExhausted && this.#missingCount > 0
  }

  async #seekMore(): Promise<void> {
    this.#isSeeking = true
    const before = this.#given.size
    // Treat a failed source as exhausted, and keep the candidates it has returned.
    await this.#stream.more(Math.ceil(this.#missingCount / this.#expectedMatchRate())).catch(() => {})
    this.#isSeeking = false
    this.#isDry = this.#given.size === before
    this.#advance()
  }

  /** Returns the expected fraction of requests that count towards the goal. */
  #expectedMatchRate(): number {
    if ('asked' in this.#request.goal) return 1
    const { confirmedCount, doneCount } = this.#tally
    return (confirmedCount + PRIOR_COUNT) / (doneCount + PRIOR_COUNT)
  }

  #take(descriptors: readonly Descriptor[]): void {
    if (this.#isOver) return
    for (const candidate of descriptors) {
      if (this.#given.has(candidate.peer) || this.#request.except.has(candidate.peer)) continue
      this.#isCut = this.#given.size >= CANDIDATE_COUNT_MAX
      if (this.#isCut) break
      this.#given.add(candidate.peer)
      this.#candidates.push(candidate)
    }
    this.#advance()
  }

  async #ask(candidate: Descriptor): Promise<void> {
    const { ask, nowMs } = this.#dependencies
    const question = this.#open.add(candidate.peer, nowMs(), this.#dependencies.expectedMs?.(candidate.peer))
    const limits = { timeoutMs: this.#options.silentMs, excludesHandshake: true, signal: this.#abort }
    const answer = await ask(candidate, limits).catch(asRoostError)
    this.#open.close(question)
    if (this.#isOver) return
    if (!(answer instanceof RoostError)) this.#note(candidate, answer, nowMs() - question.sinceMs)
    // Treat all errors alike, because a peer can reply with any error code.
    else this.#recordFailure(candidate.peer)
    this.#advance()
  }

  #note(candidate: Descriptor, reply: LiveReply, tookMs: number): void {
    this.#slowestReplyMs = Math.max(this.#slowestReplyMs, tookMs)
    if (reply.type === 'no-match') return this.#tally.unfit(candidate.peer)
    this.#tally.confirm()
    try {
      this.#dependencies.onMatch(candidate, reply)
    } catch (thrown) {
      this.#failure = thrown
      this.#end('cancelled')
    }
  }

  #recordFailure(peer: PeerId): void {
    this.#tally.silent(peer)
    this.#dependencies.onSilent(peer)
  }

  /** Handles the deadline and slow requests. Sleeps are short, so that no long timer outlives the search. */
  async #watchTime(): Promise<void> {
    const { nowMs, sleep } = this.#dependencies
    while (!this.#isOver) {
      const restMs = Math.min(Math.min(this.#deadlineMs, this.#giveUpAtMs()) - nowMs(), this.#open.untilSlowMs(nowMs()))
      const dueMs = nowMs() + Math.max(restMs, SLEEP_MS_MIN)
      const isAwake = await sleep(Math.max(restMs, SLEEP_MS_MIN)).then(
        () => true,
        () => false,
      )
      if (!isAwake) return this.#end('cancelled')
      this.#open.markSlow(nowMs())
      if (nowMs() >= this.#giveUpAtMs() && nowMs() - dueMs <= LATE_MS_MAX) this.#giveUp()
      this.#advance()
    }
  }

  /** Returns when all pending requests will be late, or Infinity if the search has other reasons to go on. */
  #giveUpAtMs(): number {
    if (!this.#request.skipsStragglers || this.#isOver || this.#queuedCount > 0 || this.#isSeeking) return Infinity
    const leastMs = Math.max(STRAGGLER_MS_MIN, STRAGGLER_FACTOR * this.#slowestReplyMs)
    return Math.max(...this.#open.all().map(({ sinceMs, expectedMs }) => sinceMs + Math.max(leastMs, 2 * expectedMs)))
  }

  #giveUp(): void {
    for (const request of this.#open.all()) {
      this.#open.close(request)
      this.#recordFailure(request.peer)
    }
    this.#end('nobody-left')
  }

  #end(reason: SearchEnd): void {
    if (this.#isOver) return
    if (reason === 'deadline')
      for (const { peer, isSlow } of this.#open.all()) {
        if (isSlow) this.#recordFailure(peer)
        else this.#tally.silent(peer)
      }
    this.#explanation = this.#explain(reason)
    this.#over.resolve()
    this.#abort.abort()
  }

  #explain(reason: SearchEnd): Explanation {
    const { confirmedCount, unfitCount, silentCount, ruledOutCount } = this.#tally
    const { isExhausted, stats } = this.#stream
    const isAllGiven = isExhausted && !this.#isSeeking && !this.#isCut
    return {
      boxes: this.#request.plan.boxes.map(boxText),
      ...stats,
      consideredCount: ruledOutCount + this.#given.size,
      ruledOutCount,
      askedCount: this.#nextIndex,
      confirmedCount,
      unfitCount,
      silentCount,
      elapsedMs: this.#dependencies.nowMs() - this.#startedMs,
      complete: isAllGiven && stats.failedCount === 0 && this.#queuedCount === 0 && this.#open.count === 0,
      reason,
    }
  }
}
