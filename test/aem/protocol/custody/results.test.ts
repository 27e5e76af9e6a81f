import { expect, test } from 'vitest'
import { jobWire, publicEvent, unitSetOf } from '../../../../aem/protocol/index.ts'
import { CustodyGrid } from './custody-grid.ts'

const ON_1 = { where: 'Name == "n1"' }

test('the submit node gets the backup, and the exit says so without a further entry', async () => {
  const grid = new CustodyGrid()
  const id = await grid.run(0, ON_1)
  expect(grid.holdersOf(`${id}.1.0`)).toEqual([0, 1])
  expect(grid.statusOf(id)).toMatchObject({ holders: [0, 1], singleCount: 0, lostCount: 0 })
  expect(grid.nodes.logOf(id)!.at(-1)!.type).toBe('ended')
})

test('results stay off the machines on which their job could not run, even if that leaves one copy', async () => {
  const grid = new CustodyGrid()
  const [own, odd] = [await grid.run(1, ON_1), await grid.run(1, { where: 'Odd', rank: 'Name == "n1"' })]
  await grid.sim.run(600_000)
  expect([grid.holdersOf(`${own}.1.0`), grid.holdersOf(`${odd}.1.0`)]).toEqual([[1], [1, 3]])
  expect(grid.statusOf(own).singleCount).toBe(1)
  expect(await grid.settled(() => grid.shedAll(1))).toBe(false)
  expect([grid.holdersOf(`${own}.1.0`), grid.holdersOf(`${odd}.1.0`)]).toEqual([[1], [3]])
})

test('a node that poses as the controller cannot order a copy for itself', async () => {
  const grid = new CustodyGrid()
  const id = await grid.run(1, ON_1)
  const [impostor, units] = [grid.nodes.services.get(grid.id(2))!, unitSetOf([`${id}.1.0`])]
  const answer = impostor.answer.bind(impostor)
  let ordersCount = 0
  impostor.answer = async (from, request) => {
    if (request.type !== 'custody') return answer(from, request)
    ordersCount++
    const orders = [{ units, missingCount: 1, targets: [grid.id(2)], isReleased: false }]
    return { type: 'custody', answers: request.reports.map(() => ({ orders })) }
  }
  const request = jobWire.parseRequest({
    type: 'results-held',
    jobId: id,
    worker: grid.id(1),
    units,
    controller: grid.id(2),
  })
  await grid.settled(() => grid.nodes.services.get(grid.id(1))!.answer(grid.id(2), request))
  await grid.sim.run(60_000)
  expect([ordersCount > 1, grid.holdersOf(`${id}.1.0`)]).toEqual([true, [1]])
  const reading = () => grid.nodes.services.get(grid.id(1))!.answer(grid.id(2), { type: 'read-submission', jobId: id })
  await expect(grid.settled(reading)).rejects.toMatchObject({ code: 'DENIED' })
})

test('a holding without the receipt of its worker is not logged', async () => {
  const grid = new CustodyGrid()
  const id = await grid.run(1, ON_1)
  const untilMs = Math.floor(grid.nodes.wallMsAt(grid.id(1))) + 86_400_000
  const chain = [{ holder: grid.id(2), receipt: '00'.repeat(64) }]
  const reports = [
    { jobId: id, worker: grid.id(1), units: unitSetOf([`${id}.1.0`]), intent: 'hold' as const, untilMs, chain },
  ]
  await grid.settled(() => grid.nodes.services.get(grid.id(1))!.answer(grid.id(2), { type: 'custody', reports }))
  expect(grid.statusOf(id).holders).toEqual([1])
})

test('a revoked holder is replaced at once, and one that is down only after an hour', async () => {
  const grid = new CustodyGrid({ nodesCount: 6 })
  const id = await grid.run(0, { rank: 'Name == "n1"' })
  grid.remove(1)
  await grid.sim.run(60_000)
  const [, second] = grid.statusOf(id).holders
  expect([grid.holdersOf(`${id}.1.0`), grid.statusOf(id).singleCount]).toEqual([[0, second], 0])
  // The job's log needs its third replica back first.
  await grid.sim.run(30 * 60_000)
  grid.crash(second!)
  await grid.sim.run(50 * 60_000)
  expect(grid.holdersOf(`${id}.1.0`)).toHaveLength(2)
  await grid.sim.run(15 * 60_000)
  expect(grid.holdersOf(`${id}.1.0`)).toHaveLength(3)
})

test('results are lost only when their last holder is revoked', async () => {
  const grid = new CustodyGrid()
  grid.results.roomCounts.set(grid.id(0), 0)
  const id = await grid.run(0, ON_1)
  grid.crash(1)
  await grid.sim.run(60_000)
  expect(grid.statusOf(id)).toMatchObject({ singleCount: 1, lostCount: 0 })
  grid.remove(1)
  expect(grid.statusOf(id)).toMatchObject({ holders: [], singleCount: 0, lostCount: 1 })
})

test('a holder is not released in favour of one that is down, or has lost its copy without a word', async () => {
  const grid = new CustodyGrid()
  const id = await grid.run(0, ON_1)
  grid.crash(1)
  await grid.sim.run(30_000)
  expect(await grid.settled(() => grid.shedAll(0))).toBe(false)
  grid.restart(1)
  grid.results.disks.get(grid.id(1))!.clear()
  await grid.sim.run(30_000)
  expect(await grid.settled(() => grid.shedAll(0))).toBe(false)
  expect(grid.statusOf(id)).toMatchObject({ holders: [0], singleCount: 1 })
})

test('of two holders that ask at once, one keeps its copy', async () => {
  const grid = new CustodyGrid()
  const id = await grid.run(0, ON_1)
  await grid.settled(() => Promise.all([grid.shedAll(0), grid.shedAll(1)]))
  expect(grid.holdersOf(`${id}.1.0`)).not.toEqual([])
  expect(grid.statusOf(id).holders).toEqual(grid.holdersOf(`${id}.1.0`))
})

test('a leaving node gives its results two holders, or one if no second has room', async () => {
  const grid = new CustodyGrid()
  const id = await grid.run(0, { rank: 'Name == "n1"' })
  expect(await grid.settled(() => grid.shedAll(1, { copiesCount: 2 }))).toBe(true)
  const [, second] = grid.holdersOf(`${id}.1.0`)
  expect(grid.statusOf(id).holders).toEqual([0, second])
  for (const index of [2, 3, 4]) grid.results.roomCounts.set(grid.id(index), 0)
  expect(await grid.settled(() => grid.shedAll(second!, { copiesCount: 2 }))).toBe(true)
  expect(grid.statusOf(id)).toMatchObject({ holders: [0], singleCount: 1 })
})

test('fetched results need no second holder, and clients still see the end as the last event', async () => {
  const grid = new CustodyGrid()
  const id = await grid.run(0, ON_1)
  const agent = grid.nodes.services.get(grid.id(0))!
  const { lastNumber } = agent.view(id)!
  await grid.settled(() => agent.results.noteFetched(id))
  for (const index of [1, 0]) expect(await grid.settled(() => grid.shedAll(index))).toBe(true)
  expect(
    grid.nodes
      .logOf(id)!
      .slice(lastNumber)
      .map(({ type }) => type),
  ).toEqual(['fetched', 'custody', 'custody'])
  expect([agent.view(id)!.lastNumber, (await agent.events(id, 1)).at(-1)!.type]).toEqual([lastNumber, 'ended'])
  expect(publicEvent(grid.nodes.logOf(id)!.at(-1)!)).toMatchObject({ type: 'elements', events: [] })
})

test('fetched results are kept like any others until the jobs that read them have ended', async () => {
  const grid = new CustodyGrid()
  const id = await grid.run(0, ON_1)
  const agent = grid.nodes.services.get(grid.id(0))!
  await grid.run(0, { run: 'exit 0 in 200000', stage: { from: { input: `job:${id}/out` } } })
  await grid.settled(() => agent.results.noteFetched(id))
  grid.remove(1)
  expect(grid.statusOf(id)).toMatchObject({ isFetched: true, singleCount: 1 })
  expect(await grid.settled(() => grid.shedAll(0))).toBe(false)
  await grid.sim.run(600_000)
  expect(await grid.settled(() => grid.shedAll(0))).toBe(true)
})

test('every element of an array gets a second holder, with few entries in the log', async () => {
  const grid = new CustodyGrid()
  const id = await grid.run(0, { run: 'exit 0 in 20', array: '1-300' })
  await grid.sim.run(240_000)
  const units = grid.wantedOf(id)
  expect([units.length, units.filter((unitId) => grid.holdersOf(unitId).length < 2)]).toEqual([300, []])
  expect(grid.statusOf(id)).toMatchObject({ singleCount: 0, lostCount: 0 })
  expect(grid.nodes.logOf(id)!.filter(({ type }) => type === 'custody').length).toBeLessThan(100)
})
