import { queryObjects } from 'node:v8'
import { expect, test } from 'vitest'
import { Abort, RoostError, type AbortSignalLike, type PeerId } from '../../../../overlay/index.ts'
import { Hedging } from '../../../../xfs/protocol/data/hedging.ts'

const [near, far, third] = ['near', 'far', 'third'] as PeerId[] as [PeerId, PeerId, PeerId]

/** A hedging fixture whose stores and clock are controlled by the test. */
class Bench {
  nowMs = 0
  readonly hedging = new Hedging({
    runtime: Object.defineProperty({} as never, 'nowMs', { get: () => this.nowMs }),
    sleep: async () => new Promise<void>((resolve) => (this.#wake = resolve)),
  })
  readonly asked = new Map<PeerId, PromiseWithResolvers<string> & { readonly signal: AbortSignalLike }>()
  readonly failed: PeerId[] = []
  #wake = (): void => {}

  first(stores: readonly PeerId[], signal: AbortSignalLike = new Abort()): Promise<string> {
    this.asked.clear()
    const ask = (store: PeerId, ending: AbortSignalLike): Promise<string> => {
      const answer = Promise.withResolvers<string>()
      this.asked.set(store, { ...answer, signal: ending })
      ending.addEventListener('abort', () => answer.reject(new RoostError('CANCELLED', 'aborted')))
      return answer.promise
    }
    const answered = this.hedging.first(stores, ask, { signal, onFailure: (store) => this.failed.push(store) })
    answered.catch(() => {})
    return answered
  }

  /** Advances time past the hedging delay. */
  async late(): Promise<void> {
    this.nowMs += 100
    this.#wake()
    await new Promise(setImmediate)
  }

  async answer(store: PeerId): Promise<void> {
    this.nowMs += 1
    this.asked.get(store)!.resolve(`from ${store}`)
    await new Promise(setImmediate)
  }
}

test('hedges a late request, takes the first reply, aborts the other and puts its store on probation', async () => {
  const bench = new Bench()
  const answered = bench.first([near, far, third])
  expect([...bench.asked.keys()]).toEqual([near])
  await bench.late()
  expect([...bench.asked.keys()]).toEqual([near, far])
  await bench.answer(far)
  expect(await answered).toBe('from far')
  expect(bench.asked.get(near)!.signal.aborted).toBe(true)
  expect(bench.hedging.sortFastestFirst([near, far])).toEqual([far, near])
  expect(bench.failed).toEqual([])
  bench.nowMs += 60_000
  expect(bench.hedging.sortFastestFirst([near, far])).toEqual([near, far])
})

test('tries the next store immediately after a failure, and reports the last error if all fail', async () => {
  const bench = new Bench()
  const answered = bench.first([near, far])
  for (const store of [near, far]) {
    bench.asked.get(store)!.reject(new RoostError('OBJECT_CORRUPT', store))
    await new Promise(setImmediate)
  }
  await expect(answered).rejects.toMatchObject({ code: 'OBJECT_CORRUPT', message: far })
  expect(bench.failed).toEqual([near, far])
})

test('hedges at most 60 of 1,000 late requests', async () => {
  const bench = new Bench()
  for (let count = 0; count < 1_000; count++) {
    const answered = bench.first([near, far])
    await bench.late()
    await bench.answer(near)
    await answered
  }
  expect(bench.hedging.hedgedCount).toBeGreaterThan(50)
  expect(bench.hedging.hedgedCount).toBeLessThanOrEqual(60)
})

test('cancelling aborts all requests and blames no store', async () => {
  const bench = new Bench()
  const reader = new Abort()
  const answered = bench.first([near, far, third], reader)
  await bench.late()
  reader.abort()
  await expect(answered).rejects.toMatchObject({ code: 'CANCELLED' })
  expect([...bench.asked.values()].map(({ signal }) => signal.aborted)).toEqual([true, true])
  expect(bench.failed).toEqual([])
})

test('ranks a distant store last until its measurement expires, and keeps the order of near ones', async () => {
  const bench = new Bench()
  for (let count = 0; count < 3; count++)
    for (const [store, tookMs] of [
      [far, 40],
      [third, count === 0 ? 200 : 6],
      [near, 2],
    ] as const) {
      void bench.first([store])
      bench.nowMs += tookMs
      await bench.answer(store)
    }
  expect(bench.hedging.sortFastestFirst([far, third, near])).toEqual([third, near, far])
  bench.nowMs += 600_000
  expect(bench.hedging.sortFastestFirst([far, third, near])).toEqual([far, third, near])
})

test('retries a store that timed out exactly once', async () => {
  const asked: PeerId[] = []
  const ask = async (store: PeerId): Promise<never> => {
    asked.push(store)
    throw new RoostError(store === near ? 'CALL_TIMEOUT' : 'OBJECT_NOT_FOUND', 'no')
  }
  await expect(
    new Bench().hedging.first([near, far], ask, { signal: new Abort(), onFailure: () => {} }),
  ).rejects.toThrow('no')
  expect(asked).toEqual([near, far, near])
})

test("the local store gets a longer delay, and its quick replies do not shorten the others'", async () => {
  const delaysMs: number[] = []
  const sleep = (delayMs: number) => new Promise<void>(() => delaysMs.push(delayMs))
  const hedging = new Hedging({ runtime: { nowMs: 0 } as never, sleep }, { local: near })
  for (const first of [...Array<PeerId>(100).fill(near), far])
    await hedging.first([first, third], async () => {}, { signal: new Abort(), onFailure: () => {} })
  expect(delaysMs.slice(-2)).toEqual([1_000, 500])
})

test('a finished read does not stay in memory until it would have been late', async () => {
  const bench = new Bench()
  const options = { signal: new Abort(), onFailure: () => {} }
  const read = await bench.hedging
    .first([near], async () => new Uint8Array(1), options)
    .then((data) => new WeakRef(data))
  await new Promise(setImmediate)
  // Counting objects starts with a full garbage collection.
  queryObjects(Bench, { format: 'count' })
  expect(read.deref()).toBeUndefined()
  await bench.late()
})
