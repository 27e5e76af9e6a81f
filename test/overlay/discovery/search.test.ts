import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  Abort,
  mintDescriptor,
  parseExpression,
  RoostError,
  type Descriptor,
  type PeerId,
} from '../../../overlay/index.ts'
import { planQuery } from '../../../overlay/layout/index.ts'
import {
  Search,
  SEARCH_DEFAULTS,
  type SearchRequest,
  type SearchOptions,
  type SearchResult,
} from '../../../overlay/discovery/search.ts'
import type { CandidateSource, SeekOptions } from '../../../overlay/discovery/source.ts'
import type { LiveReply } from '../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'
import { VirtualTime } from './virtual-time.ts'

const PEERS = peerIds(400)
const descriptors: Descriptor[] = PEERS.map((peer, index) =>
  mintDescriptor(
    { name: `n${index}`, sequence: 1, addresses: [], attributes: {} },
    new ManualEnv<never, never, never>(peer),
  ),
)
const MATCH: LiveReply = { type: 'match', attributes: {}, dynamic: {}, rank: 0 }

/** How a node replies. An `afterMs` of Infinity means that it never does. */
interface Behaviour {
  readonly afterMs: number
  readonly says?: 'match' | 'no-match' | 'error' | 'cancelled'
}

interface Script {
  /** The result and duration of each call to the source's `more`. */
  readonly batches: readonly { readonly count: number; readonly afterMs: number; readonly ruledOutCount?: number }[]
  readonly behaviour?: (index: number) => Behaviour
  readonly aim?: Partial<SearchRequest>
  readonly options?: Partial<SearchOptions>
  readonly expectedMs?: number | undefined
  readonly onMatch?: (index: number) => void
}

/** Runs a search against scripted nodes, which a scripted source supplies in batches. */
class Harness {
  readonly time = new VirtualTime()
  readonly signal = new Abort()
  readonly matches: { index: number; atMs: number }[] = []
  readonly doubted: number[] = []
  readonly asked: { index: number; atMs: number }[] = []
  readonly wanted: number[] = []
  waitingCount = 0
  waitingCountMax = 0
  seek: SeekOptions | undefined
  readonly #script: Script

  constructor(script: Script) {
    this.#script = script
  }

  async run(): Promise<SearchResult> {
    const { aim, options } = this.#script
    const search = new Search(
      {
        source: this.#source(),
        ask: (candidate, { timeoutMs, signal }) => this.#ask(PEERS.indexOf(candidate.peer), timeoutMs, signal as Abort),
        sleep: this.time.sleep,
        nowMs: () => this.time.nowMs,
        expectedMs: () => this.#script.expectedMs,
        onMatch: ({ peer }) => {
          const index = PEERS.indexOf(peer)
          this.matches.push({ index, atMs: this.time.nowMs })
          this.#script.onMatch?.(index)
        },
        onSilent: (peer) => void this.doubted.push(PEERS.indexOf(peer)),
      },
      {
        where: 'true',
        plan: planQuery(parseExpression('true')),
        goal: { matches: 10 },
        timeoutMs: 10_000,
        except: new Set(),
        ...aim,
      },
      { ...SEARCH_DEFAULTS, ...options },
    )
    return this.time.until(search.run(this.signal))
  }

  #source(): CandidateSource {
    const { batches } = this.#script
    let nextBatch = 0
    let givenCount = 0
    return {
      seek: (_plan, options) => {
        this.seek = options
        return {
          more: async (count) => {
            this.wanted.push(count)
            const batch = batches[nextBatch++]
            if (batch === undefined) return
            if (batch.afterMs > 0) await this.time.sleep(batch.afterMs)
            options.onRuledOut(PEERS.slice(-(batch.ruledOutCount ?? 0) || PEERS.length))
            options.onFound(descriptors.slice(givenCount, (givenCount += batch.count)))
          },
          get isExhausted() {
            return nextBatch >= batches.length
          },
          get stats() {
            return {
              grouping: ['Cores'],
              cellCount: nextBatch,
              contactCount: 2 * nextBatch,
              roundTripCount: 1,
              heldCount: 0,
              failedCount: 0,
            }
          },
        }
      },
    }
  }

  async #ask(index: number, timeoutMs: number, signal: Abort): Promise<LiveReply> {
    const { afterMs, says = 'match' } = this.#script.behaviour?.(index) ?? { afterMs: 5 }
    this.asked.push({ index, atMs: this.time.nowMs })
    this.waitingCountMax = Math.max(this.waitingCountMax, ++this.waitingCount)
    const aborted = new Promise<'aborted'>((resolve) => signal.addEventListener('abort', () => resolve('aborted')))
    const isAborted = (await Promise.race([this.time.sleep(Math.min(afterMs, timeoutMs)), aborted])) === 'aborted'
    this.waitingCount--
    if (isAborted) throw new RoostError('CANCELLED', 'given up')
    if (afterMs > timeoutMs) throw new RoostError('CALL_TIMEOUT', 'silent')
    if (says === 'cancelled') throw new RoostError('CANCELLED', 'a lie')
    if (says === 'error') throw new RoostError('PEER_UNREACHABLE', 'gone')
    return says === 'match' ? MATCH : { type: 'no-match' }
  }
}

const one = (count: number) => [{ count, afterMs: 0 }]
const indexes = (entries: readonly { index: number }[]): number[] => entries.map(({ index }) => index)
const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

describe('a search', () => {
  test('contacts only as many nodes as needed and ends when they reply', async () => {
    const harness = new Harness({ batches: one(100) })
    const { explanation, rejections } = await harness.run()
    expect(indexes(harness.matches)).toEqual(upTo(10))
    expect(harness.asked.length).toBe(10)
    expect(harness.time.nowMs).toBe(5)
    expect(rejections).toEqual([])
    expect(explanation).toMatchObject({ reason: 'enough', complete: false, confirmedCount: 10, elapsedMs: 5 })
  })

  test('reports each match immediately', async () => {
    const harness = new Harness({ batches: one(10), behaviour: (index) => ({ afterMs: 100 * (10 - index) }) })
    await harness.run()
    expect(harness.matches).toEqual(upTo(10).map((rank) => ({ index: 9 - rank, atMs: 100 * (rank + 1) })))
  })

  test('confirms one batch while fetching the next', async () => {
    const batches = [
      { count: 4, afterMs: 0 },
      { count: 4, afterMs: 400 },
      { count: 4, afterMs: 400 },
    ]
    const harness = new Harness({ batches, behaviour: () => ({ afterMs: 50 }) })
    const { explanation } = await harness.run()
    expect(harness.matches.map(({ atMs }) => atMs)).toEqual([50, 50, 50, 50, 450, 450, 450, 450, 850, 850])
    expect(explanation).toMatchObject({
      reason: 'enough',
      grouping: ['Cores'],
      cellCount: 3,
      contactCount: 6,
      roundTripCount: 1,
    })
  })

  test('requests more candidates from the source if some do not match', async () => {
    const batches = [
      { count: 10, afterMs: 0 },
      { count: 40, afterMs: 10 },
    ]
    const behaviour = (index: number): Behaviour => ({ afterMs: 5, says: index < 8 ? 'no-match' : 'match' })
    const harness = new Harness({ batches, behaviour })
    await harness.run()
    expect(harness.wanted[0]).toBe(10)
    // The first mismatch triggers the request, before the match rate can be estimated.
    expect(harness.wanted[1]).toBeGreaterThanOrEqual(1)
    expect(harness.wanted.length).toBe(2)
    expect(harness.matches.length).toBe(10)
  })

  test('replaces and reports unresponsive and non-matching nodes', async () => {
    const behaviour = (index: number): Behaviour =>
      index < 3 ? { afterMs: Infinity } : { afterMs: 5, says: index < 5 ? 'no-match' : index < 7 ? 'error' : 'match' }
    const harness = new Harness({ batches: one(30), behaviour })
    const { rejections, explanation } = await harness.run()
    expect(harness.matches.length).toBe(10)
    expect(harness.time.nowMs).toBeLessThan(SEARCH_DEFAULTS.slowMs + 20)
    expect(rejections.map(({ id, reason }) => [PEERS.indexOf(id), reason])).toEqual([
      [3, 'dynamic'],
      [4, 'dynamic'],
      [5, 'silent'],
      [6, 'silent'],
    ])
    expect(harness.doubted).toEqual([5, 6])
    expect(explanation).toMatchObject({ confirmedCount: 10, unfitCount: 2, silentCount: 2, askedCount: 17 })
  })

  test('hedges a slow request but still accepts its reply', async () => {
    const behaviour = (index: number): Behaviour => ({ afterMs: index === 0 ? 350 : index === 1 ? 1_000 : 5 })
    const harness = new Harness({ batches: one(3), behaviour, aim: { goal: { matches: 2 } } })
    await harness.run()
    expect(harness.asked).toEqual([
      { index: 0, atMs: 0 },
      { index: 1, atMs: 0 },
      { index: 2, atMs: 300 },
    ])
    expect(harness.matches).toEqual([
      { index: 2, atMs: 305 },
      { index: 0, atMs: 350 },
    ])
  })

  test('increases its concurrency with each reply, up to a limit', async () => {
    const options = { parallelCount: 4, parallelCountMax: 16 }
    const harness = new Harness({ batches: one(200), options, aim: { goal: { matches: 200 } } })
    await harness.run()
    expect(harness.asked.filter(({ atMs }) => atMs === 0).length).toBe(4)
    expect(harness.waitingCountMax).toBe(16)
    expect(harness.matches.length).toBe(200)
  })

  test('reports a complete result when the candidates are exhausted', async () => {
    const batches = [
      { count: 3, afterMs: 0, ruledOutCount: 2 },
      { count: 2, afterMs: 20, ruledOutCount: 1 },
    ]
    const harness = new Harness({ batches })
    const { explanation, rejections } = await harness.run()
    expect(indexes(harness.matches)).toEqual(upTo(5))
    expect(rejections.filter(({ reason }) => reason === 'static').length).toBe(3)
    expect(explanation).toMatchObject({
      reason: 'nobody-left',
      complete: true,
      consideredCount: 8,
      ruledOutCount: 3,
      askedCount: 5,
    })
  })

  test('contacts exactly the requested number of nodes if that is its goal', async () => {
    const behaviour = (index: number): Behaviour => ({ afterMs: 5, says: index % 2 === 0 ? 'match' : 'no-match' })
    const harness = new Harness({ batches: one(100), behaviour, aim: { goal: { asked: 40 } } })
    const { explanation } = await harness.run()
    expect(harness.asked.length).toBe(40)
    expect(explanation).toMatchObject({ reason: 'enough', confirmedCount: 20, unfitCount: 20, complete: false })
  })

  test('returns partial results exactly at the deadline', async () => {
    const behaviour = (index: number): Behaviour => ({ afterMs: index < 2 ? 10 : Infinity })
    const harness = new Harness({ batches: one(50), behaviour, aim: { timeoutMs: 1_234 } })
    const { explanation } = await harness.run()
    expect(harness.time.nowMs).toBe(1_234)
    expect(harness.matches.length).toBe(2)
    expect(explanation).toMatchObject({ reason: 'deadline', complete: false, confirmedCount: 2, elapsedMs: 1_234 })
    expect(explanation.silentCount).toBe(explanation.askedCount - 2)
    expect(harness.waitingCount).toBe(0)
  })

  test('measures the timeout from its own start', async () => {
    const harness = new Harness({ batches: one(5), behaviour: () => ({ afterMs: Infinity }), aim: { timeoutMs: 700 } })
    harness.time.nowMs = 5_000
    expect((await harness.run()).explanation).toMatchObject({ reason: 'deadline', elapsedMs: 700 })
    expect(harness.seek!.deadlineMs).toBe(5_700)
  })

  test('meets its deadline if the source stalls', async () => {
    const harness = new Harness({ batches: [{ count: 5, afterMs: 60_000 }], aim: { timeoutMs: 700 } })
    const { explanation } = await harness.run()
    expect(harness.time.nowMs).toBe(700)
    expect(explanation).toMatchObject({ reason: 'deadline', complete: false, askedCount: 0 })
    expect(harness.seek!.signal.aborted).toBe(true)
  })

  test('does not suspect nodes that had too little time to reply', async () => {
    const harness = new Harness({ batches: one(5), behaviour: () => ({ afterMs: Infinity }), aim: { timeoutMs: 100 } })
    expect((await harness.run()).explanation.silentCount).toBe(5)
    expect(harness.doubted).toEqual([])
  })

  test('sends no more requests after being aborted', async () => {
    const harness = new Harness({ batches: one(300), behaviour: () => ({ afterMs: Infinity }) })
    void harness.time.sleep(450).then(() => harness.signal.abort())
    await expect(harness.run()).rejects.toMatchObject({
      code: 'CANCELLED',
      data: { explanation: { reason: 'cancelled', complete: false } },
    })
    expect(harness.time.nowMs).toBe(450)
    const askedCount = harness.asked.length
    await harness.time.until(harness.time.sleep(5_000))
    expect(harness.asked.length).toBe(askedCount)
    expect(harness.waitingCount).toBe(0)
    expect(harness.doubted).toEqual([])
  })

  test('continues if a peer replies with CANCELLED', async () => {
    const harness = new Harness({
      batches: one(20),
      behaviour: (index) => ({ afterMs: 5, says: index === 0 ? 'cancelled' : 'match' }),
    })
    const { explanation } = await harness.run()
    expect(explanation).toMatchObject({ reason: 'enough', confirmedCount: 10, silentCount: 1 })
  })

  test('is cancelled when the node stops', async () => {
    const harness = new Harness({ batches: one(20), behaviour: () => ({ afterMs: Infinity }) })
    harness.time.stopAtMs = 250
    await expect(harness.run()).rejects.toMatchObject({ code: 'CANCELLED' })
  })

  test('sends nothing if it is already aborted', async () => {
    const harness = new Harness({ batches: one(3) })
    harness.signal.abort()
    await expect(harness.run()).rejects.toMatchObject({ code: 'CANCELLED' })
    expect(harness.asked).toEqual([])
    expect(harness.wanted).toEqual([])
  })

  test('fails with the error that a listener throws', async () => {
    const harness = new Harness({
      batches: one(30),
      onMatch: (index) => {
        if (index === 2) throw new RoostError('CONFLICT', 'no more')
      },
    })
    await expect(harness.run()).rejects.toMatchObject({ code: 'CONFLICT' })
    expect(harness.matches.length).toBe(3)
  })

  test('skips excluded nodes even if the source returns them', async () => {
    const except = new Set<PeerId>([PEERS[0]!, PEERS[3]!])
    const harness = new Harness({ batches: one(6), aim: { except } })
    const { explanation } = await harness.run()
    expect(indexes(harness.matches)).toEqual([1, 2, 4, 5])
    expect(explanation).toMatchObject({ consideredCount: 4, complete: true })
  })

  test('property: meets its deadline, returns no duplicates and reports consistent counts', async () => {
    const behaviour = fc.oneof(
      fc.record({
        afterMs: fc.integer({ min: 0, max: 3_000 }),
        says: fc.constantFrom('match', 'no-match', 'error', 'cancelled'),
      }),
      fc.constant({ afterMs: Infinity }),
    ) as fc.Arbitrary<Behaviour>
    const batch = fc.record({
      count: fc.integer({ min: 0, max: 20 }),
      afterMs: fc.integer({ min: 0, max: 1_000 }),
      ruledOutCount: fc.integer({ min: 0, max: 5 }),
    })
    await fc.assert(
      fc.asyncProperty(
        fc.array(batch, { maxLength: 6 }),
        fc.array(behaviour, { minLength: 1, maxLength: 8 }),
        fc.integer({ min: 1, max: 60 }),
        fc.boolean(),
        fc.integer({ min: 1, max: 5_000 }),
        async (batches, behaviours, count, isRanked, timeoutMs) => {
          const harness = new Harness({
            batches,
            behaviour: (index) => behaviours[index % behaviours.length]!,
            aim: { goal: isRanked ? { asked: count } : { matches: count }, timeoutMs },
          })
          const { explanation, rejections } = await harness.run()
          expect(harness.time.nowMs).toBeLessThanOrEqual(timeoutMs)
          expect(new Set(indexes(harness.matches)).size).toBe(harness.matches.length)
          expect(new Set(indexes(harness.asked)).size).toBe(harness.asked.length)
          if (!isRanked) expect(harness.matches.length).toBeLessThanOrEqual(count)
          const { confirmedCount, unfitCount, silentCount, askedCount, ruledOutCount, reason, complete } = explanation
          expect(confirmedCount).toBe(harness.matches.length)
          expect(askedCount).toBe(harness.asked.length)
          expect(rejections.length).toBe(unfitCount + silentCount + ruledOutCount)
          expect(confirmedCount + unfitCount + silentCount).toBeLessThanOrEqual(askedCount)
          if (reason === 'enough') expect(isRanked || confirmedCount === count).toBe(true)
          // A complete result contains every matching node that replies in time.
          if (complete) {
            const canMatch = upTo(batches.reduce((sum, { count: given }) => sum + given, 0)).filter((index) => {
              const { afterMs, says = 'match' } = behaviours[index % behaviours.length]!
              return says === 'match' && afterMs <= SEARCH_DEFAULTS.silentMs
            })
            expect(indexes(harness.matches).sort((a, b) => a - b)).toEqual(canMatch)
          }
        },
      ),
      { numRuns: 300 },
    )
  })
})

test.each([
  { what: 'gives up on a near node', expectedMs: 5, othersMs: 5, endMs: 600 },
  { what: 'waits for a distant node', expectedMs: 800, othersMs: 5, endMs: 1_200 },
  { what: 'waits for an unmeasured node', expectedMs: undefined, othersMs: 5, endMs: 1_200 },
  { what: 'waits if other nodes are slow too', expectedMs: 5, othersMs: 500, endMs: 1_200 },
])('a search that skips stragglers $what', async ({ expectedMs, othersMs, endMs }) => {
  const { explanation } = await new Harness({
    batches: [{ count: 3, afterMs: 0 }],
    behaviour: (index) => ({ afterMs: index === 0 ? 1_200 : othersMs }),
    aim: { skipsStragglers: true },
    expectedMs,
  }).run()
  expect(explanation).toMatchObject({ elapsedMs: endMs, silentCount: Number(endMs < 1_200) })
})
