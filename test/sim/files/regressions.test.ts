import { expect, test } from 'vitest'
import { Simulation } from '../../../sim/engine/index.ts'
import { FilesGrid, FileUser, VOLUME, type FileDaemon } from '../../../sim/files/index.ts'

/** The virtual time allowed for each step of these regression tests, whose bugs the `files` scenario found. */

const BOUND_MS = 30 * 60_000

interface Fixture {
  readonly simulation: Simulation
  readonly grid: FilesGrid
  /** Writes or reads the test file at a machine and returns the result. */
  use(type: 'write' | 'read', at?: FileDaemon): Promise<string | undefined>
}

/** Creates six machines and a volume with one fully replicated file. */
async function begin(seed: number): Promise<Fixture> {
  const simulation = new Simulation({ seed })
  const grid = new FilesGrid(simulation, 6)
  await simulation.run(5_000)
  const [maker] = grid.daemons
  await simulation.runTask(async () => {
    await maker!.volumes.make(VOLUME, maker!.member, { copiesCount: 3, quorumCount: 2, isShared: true })
    await maker!.volume.execute('entry', { type: 'make-directory', place: { path: '/d' }, mode: 0o777 })
  }, BOUND_MS)
  let [count, content] = [0, '']
  const use: Fixture['use'] = async (type, at = maker!) => {
    if (type === 'write') content = `text${++count}.{4}`
    const parts = { history: [], rng: simulation.rng, moment: () => 0, onWritten: () => {} }
    const input = type === 'read' ? { type, name: 'a' } : { type, name: 'a', content }
    return (await simulation.runTask(() => new FileUser(parts, at).do('/d', input), BOUND_MS)).output
  }
  expect(await use('write')).toBe('done')
  await simulation.until(() => grid.underReplicated === undefined, BOUND_MS)
  return { simulation, grid, use }
}

test('repairs the replicas of a machine that returns with an empty disk', async () => {
  const { simulation, grid } = await begin(1)
  const id = grid.ids.find((one) => grid.machines.get(one)!.disk.names.length > 0)!
  grid.crash(id)
  grid.machines.get(id)!.disk.replace()
  grid.restart(id)
  expect(grid.underReplicated).toBeDefined()
  expect(await simulation.until(() => grid.underReplicated === undefined, BOUND_MS)).toBe(true)
})

test('shrinks a catalog from four replicas to three, even if one is down', async () => {
  const { simulation, grid } = await begin(2)
  const group = grid.daemons.flatMap(({ groups }) => groups.list()).find(({ role }) => role === 'leader')!
  const replicas = group.configuration.voters.map(({ peer }) => peer)
  const fourth = grid.ids.find((id) => !replicas.includes(id))!
  const replica = grid.daemons.find(({ self }) => self === group.leader)!
  await simulation.runTask(() => replica.volumes.of(VOLUME).change('add', fourth), BOUND_MS)
  grid.crash(fourth)
  expect(await simulation.until(() => grid.underReplicated === undefined, BOUND_MS)).toBe(true)
})

test('two concurrent removals from four catalog replicas leave three', async () => {
  const { simulation, grid } = await begin(2)
  const group = () => grid.daemons.flatMap(({ groups }) => groups.list()).find(({ role }) => role === 'leader')!
  const others = (): string[] =>
    group()
      .configuration.voters.map(({ peer }) => peer)
      .filter((peer) => peer !== group().leader)
  const volume = grid.daemons.find(({ self }) => self === group().leader)!.volumes.of(VOLUME)
  const fourth = grid.daemons.find(({ groups }) => groups.list().length === 0)!.self
  await simulation.runTask(() => volume.change('add', fourth), BOUND_MS)
  await simulation.runTask(
    () =>
      Promise.allSettled(
        others()
          .slice(0, 2)
          .map((peer) => volume.change('remove', peer)),
      ),
    BOUND_MS,
  )
  expect(others()).toHaveLength(2)
})

test('does not collect the objects of a write during which all clocks jump', async () => {
  const { simulation, grid, use } = await begin(5)
  const [writer] = grid.daemons
  const execute = writer!.volume.execute.bind(writer!.volume)
  // At this point the objects are stored, but no file references them yet.
  writer!.volume.execute = async (type, command) => {
    for (const id of grid.ids) simulation.jumpWall(id, 3 * 86_400_000)
    // Wait for another pass of the repair loop.
    await writer!.sleep(120_000)
    await Promise.all(grid.daemons.map(({ collector }) => collector.collect()))
    return execute(type, command)
  }
  expect(await use('write')).toBe('done')
  expect(await use('read')).toBe('text2.{4}')
  expect(grid.underReplicated).toBeUndefined()
})

test('files are usable immediately after all machines were suspended for days', async () => {
  const { simulation, grid, use } = await begin(3)
  for (const id of grid.ids) simulation.jumpWall(id, 3 * 86_400_000)
  expect(await use('read')).toBe('text1.{4}')
  expect(await use('write')).toBe('done')
})
