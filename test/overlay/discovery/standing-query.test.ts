import { expect, onTestFinished, test, vi } from 'vitest'
import { decode, encode } from '../../../node/codec/index.ts'
import { Abort, liveWire, LongPolls, questionWire, type MatchEvent, type PeerId } from '../../../overlay/index.ts'
import { Grid } from './grid.ts'
import { SLOW } from '../../support/long-test.ts'

const WHERE = 'Cores >= 6 && FreeCores > 0'

/** A grid in which half of the nodes are large enough, with a standing query on the first. */
async function watched(count: number) {
  const selection = { cellCountMax: 12, cellCountMin: 3 }
  const grid = new Grid({
    count,
    codecMode: count < 10 ? { encode, decode: (bytes) => decode(bytes, { bytesMax: 1 << 20 }) } : 'plain',
    discovery: { selection },
  })
  const { simulation } = grid
  const busy = new Set<PeerId>()
  const offer = (id: PeerId): unknown => grid.at(id).offer('test', () => ({ FreeCores: busy.has(id) ? 0 : 1 }))
  await simulation.run(40_000)
  grid.ids.forEach(offer)
  const watcher = grid.at(grid.ids[0]!)
  const events: MatchEvent[] = []
  const signal = new Abort()
  simulation.act(0, () => void watcher.watchQuery!(WHERE, { signal, onEvent: (event) => events.push(event) }))
  const sent = (): number =>
    [liveWire, questionWire].reduce((sum, { id }) => sum + (simulation.traffic().get(id)?.messages ?? 0), 0)
  const eventsIn = async (ms: number): Promise<MatchEvent[]> => simulation.run(ms).then(() => events.splice(0))
  const large = grid.ids.filter((_, index) => index % 4 >= 2)
  const first = await eventsIn(5_000)
  expect(first.pop()).toEqual({ type: 'synced', matchCount: large.length, isComplete: true })
  expect(first.map((event) => event.type === 'match' && event.id).sort()).toEqual(large.toSorted())
  return { grid, watcher, large, busy, offer, signal, sent, eventsIn }
}

test('reports live attributes, labels, deaths, restarts and joins in other cells, each once', SLOW, async () => {
  const { grid, watcher, large, busy, offer, eventsIn } = await watched(60)
  const id = large.find((one) => watcher.get(one) === undefined)!
  busy.add(id)
  expect(await eventsIn(2_000)).toMatchObject([{ type: 'unmatch', id, reason: 'changed' }])
  busy.delete(id)
  expect(await eventsIn(2_000)).toMatchObject([{ type: 'match', id, attributes: { FreeCores: 1 } }])
  grid.simulation.crash(id)
  expect(await eventsIn(45_000)).toMatchObject([{ type: 'unmatch', id, reason: 'down' }])
  grid.simulation.restart(id)
  await grid.simulation.run(1)
  offer(id)
  expect(await eventsIn(30_000)).toMatchObject([{ type: 'match', id }])
  grid.simulation.act(0, () => grid.at(id).update({ attributes: { Cores: 1 } }))
  expect(await eventsIn(2_000)).toMatchObject([{ type: 'unmatch', id, reason: 'changed' }])
  const added = grid.add({ Cores: 64 })
  await grid.simulation.run(1)
  offer(added)
  expect(await eventsIn(30_000)).toMatchObject([{ type: 'match', id: added }])
})

test('costs one request per candidate and minute while nothing changes, and nothing once ended', async () => {
  const { large, signal, sent, eventsIn } = await watched(8)
  const before = sent()
  expect(await eventsIn(180_000)).toEqual([])
  expect(sent() - before).toBeLessThanOrEqual(3 * 2 * large.length)
  signal.abort()
  await eventsIn(65_000)
  const last = sent()
  await eventsIn(120_000)
  expect(sent()).toBe(last)
})

test('polls nodes that answer long polls at once, as busy ones do', async () => {
  const longPolls = vi.spyOn(LongPolls.prototype, 'answer')
  onTestFinished(() => longPolls.mockRestore())
  const { parseRequest } = liveWire
  const parse = vi.spyOn(liveWire, 'parseRequest').mockImplementation((value) => ({ where: parseRequest(value).where }))
  onTestFinished(() => parse.mockRestore())
  const { large, busy, sent, eventsIn } = await watched(8)
  const before = sent()
  busy.add(large[0]!)
  expect(await eventsIn(9_000)).toMatchObject([{ type: 'unmatch', id: large[0] }])
  expect(await eventsIn(51_000)).toEqual([])
  expect(sent() - before).toBeLessThan(15 * 2 * large.length)
  expect(longPolls).not.toHaveBeenCalled()
})

test('limits the number of standing queries', async () => {
  const { grid, watcher, signal } = await watched(4)
  const start = (): Promise<void> => watcher.watchQuery!('true', { signal, onEvent: () => {} })
  await expect(grid.ask(() => Promise.all(Array.from({ length: 32 }, start)))).rejects.toMatchObject({ code: 'BUSY' })
})

test('a node that many others watch limits how often it evaluates their queries', async () => {
  const { grid, large, signal, eventsIn } = await watched(5)
  const id = large[0]!
  let measuredCount = 0
  grid.at(id).offer('count', () => ({ Measured: ++measuredCount }))
  grid.simulation.act(0, () => {
    for (const watcher of grid.ids.filter((one) => one !== id))
      for (let count = 0; count < 30; count++) void grid.at(watcher).watchQuery!(WHERE, { signal, onEvent: () => {} })
  })
  await eventsIn(5_000)
  measuredCount = 0
  await eventsIn(30_000)
  expect(measuredCount / 30).toBeGreaterThan(10)
  expect(measuredCount / 30).toBeLessThan(25)
})

test.each([
  [1, 6, true],
  [4, 6, false],
  [1, 3, false],
])('with %i of %i nodes silent, the first sweep is complete: %s', async (silentCount, count, isComplete) => {
  const grid = new Grid({ count })
  const { simulation, ids } = grid
  await simulation.run(20_000)
  for (const id of ids.slice(-silentCount)) simulation.crash(id)
  const events: MatchEvent[] = []
  const options = { signal: new Abort(), onEvent: (event: MatchEvent) => events.push(event) }
  simulation.act(0, () => void grid.at(ids[0]!).watchQuery!('true', options))
  await simulation.run(15_000)
  expect(events).toContainEqual({ type: 'synced', matchCount: count - silentCount, isComplete })
})
