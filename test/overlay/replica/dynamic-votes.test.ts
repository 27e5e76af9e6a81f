import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { DynamicVotes } from '../../../overlay/replica/raft/dynamic-votes.ts'
import { Leader } from '../../../overlay/replica/raft/leader.ts'
import { SLOW } from '../../support/long-test.ts'
import { searchSeeds } from '../../support/planted-bugs.ts'
import { sweep } from '../../support/seed.ts'
import { runWithFaults } from './fault-run.ts'
import { dynamicProfileOf } from './faults.ts'
import { GroupRun } from './group-run.ts'

const KINDS = { a: 'always', s: 'sometimes', u: 'unknown', r: undefined }

/** Starts a group with one machine for each letter of `kinds`. Machine 0 creates it, and `r` is a released daemon. */
async function startGroup(kinds: string, handOverMs?: number, options = {}) {
  const run = new GroupRun({
    seed: 1,
    machineCount: kinds.length,
    memberCount: kinds.length,
    clientCount: 1,
    isInStep: true,
    options,
    availability: (index) => KINDS[kinds[index]],
  })
  const { sim, machines } = run
  const finish = async (work) => {
    let outcome
    void work.then((value) => (outcome = { value }))
    await sim.until(() => outcome !== undefined, 20_000)
    return outcome.value
  }
  const voters = async () => {
    await sim.run(3_000)
    const indexOf = ({ peer }) => machines.findIndex(({ id }) => id === peer)
    return run.leader && run.status(run.leader).configuration.voters.map(indexOf).sort().join('')
  }
  const stop = async (...indexes: number[]) => {
    const stopOne = (index) => run.depart(machines[index], handOverMs).finally(() => run.crash(machines[index]))
    return (await finish(Promise.all(indexes.map(stopOne)))).flat()
  }
  const write = (text = 'x') => finish(run.operate(run.clients[0], { type: 'append', key: 'k', text }, 3_000))
  const use = (index) => run.users.add(machines[index].id)
  await voters()
  return { run, machines, voters, stop, write, use, finish }
}

test.each([
  ['uuu', '012'],
  ['sss', '012'],
  ['uu', '0'],
  ['su', '1'],
  ['ssa', '2'],
  ['saa', '012'],
  ['sau', '1'],
  ['aaa', '012'],
  ['saasa', '124'],
  ['ssssa', '4'],
  ['asr', '012'],
])('machines of the kinds %s give the votes to %s', async (kinds, expected) => {
  expect(await (await startGroup(kinds)).voters()).toBe(expected)
})

test.each([
  [0, 1],
  [1, 0],
  [1, 2],
])('a group of three serves its user after %i and %i stop, in turn or together, and grows back', async (one, other) => {
  const { run, machines, voters, stop, write, use } = await startGroup('uuu')
  use(3 - one - other)
  await voters()
  for (const batches of [[[one], [other]], [[one, other]]]) {
    for (const batch of batches) expect(await stop(...batch)).toEqual([])
    expect(await write()).toBe(true)
    for (const machine of machines) run.restart(machine)
    expect(await voters()).toBe('012')
  }
})

test.each([
  [0, 1, 2],
  [0, 2, 1],
  [2, 1, 0],
  [1, 2, 0],
])('machine %i does not come to depend on %i, which stops just before %i', async (staying, first, second) => {
  for (const afterMs of [60, 100, 500, 2_700]) {
    const { run, machines, voters, stop, write, use } = await startGroup('uuu', 10_000, { silentVoterMs: 30_000 })
    use(staying)
    await voters()
    for (const machine of machines) machine.syncMs = 60
    void run.depart(machines[first], 10_000).then(() => run.crash(machines[first]))
    await run.sim.run(afterMs)
    expect(await stop(second), `${afterMs} ms`).toEqual([])
    expect([await voters(), await write()], `${afterMs} ms`).toEqual([String(staying), true])
  }
})

test.each([0, 1, 2])('two machines that stop wait for machine %i while it stalls', async (staying) => {
  for (const stallMs of [2_000, 3_500, 4_700]) {
    const { run, machines, voters, stop, write, use } = await startGroup('uuu', 10_000, { silentVoterMs: 30_000 })
    use(staying)
    await voters()
    machines[staying].syncMs = 100
    run.pause(machines[staying], 'held', stallMs)
    expect(await stop(...[0, 1, 2].filter((index) => index !== staying)), `${stallMs} ms`).toEqual([])
    expect([await voters(), await write()], `${stallMs} ms`).toEqual([String(staying), true])
  }
})

test.each([0, 1, 2])(
  'two machines that stop while machine %i is frozen learn that they are needed',
  async (staying) => {
    const { run, machines, stop, write } = await startGroup('uuu', 10_000)
    run.pause(machines[staying], 'held', 15_000)
    expect(await stop(...[0, 1, 2].filter((index) => index !== staying))).toContain('notes')
    await run.sim.run(20_000)
    expect(await write()).toBe(false)
  },
)

test('a machine that stops does not wait for one that has long been silent', async () => {
  const { run, machines, stop } = await startGroup('uu', 10_000)
  run.crash(machines[1])
  await run.sim.run(6_000)
  const startMs = run.sim.nowMs
  expect(await stop(0)).toEqual(['notes'])
  expect(run.sim.nowMs - startMs).toBeLessThan(100)
})

test('a group of two returns the vote to its home, and the last machine learns that it is needed', async () => {
  const { run, machines, voters, stop } = await startGroup('uu')
  await stop(0)
  expect(await voters()).toBe('1')
  run.restart(machines[0])
  expect(await voters()).toBe('0')
  await stop(1)
  expect(await stop(0)).toEqual(['notes'])
})

test.each(['sss', 'uuu', 'aaa'])(
  'any two of the equal machines %s serve, in whichever order they stopped',
  async (kinds) => {
    for (const order of [
      [0, 1, 2],
      [2, 0, 1],
      [1, 2, 0],
    ]) {
      const { run, machines, stop, write } = await startGroup(kinds, 10_000)
      const startMs = run.sim.nowMs
      const needed = []
      for (const index of order) needed.push(await stop(index))
      expect(needed.slice(0, 2), `${order}`).toEqual([[], ['notes']])
      expect(run.sim.nowMs - startMs, `${order}`).toBeLessThan(6_000)
      for (const index of order.slice(0, 2)) run.restart(machines[index])
      expect(await write(), `${order}`).toBe(true)
    }
  },
)

test('equal machines keep their votes while one is silent', async () => {
  const { run, machines, voters, write, use } = await startGroup('aaa')
  use(0)
  run.crash(machines[2])
  await run.sim.run(60_000)
  expect(await voters()).toBe('012')
  run.crash(machines[0])
  run.restart(machines[2])
  expect(await write()).toBe(true)
})

test('a lone survivor gives all three votes back as soon as one machine returns', async () => {
  const { run, machines, voters, stop, write, use } = await startGroup('sss')
  use(2)
  await voters()
  await stop(0)
  await stop(1)
  run.crash(machines[2])
  for (const index of [2, 0]) run.restart(machines[index])
  expect(await voters()).toBe('012')
  run.crash(machines[2])
  run.restart(machines[1])
  expect(await write()).toBe(true)
})

test.each(['as', 'au', 'ass'])('the server of %s keeps its vote through a stop, unless it yields', async (kinds) => {
  const { run, machines, voters, stop, write, use, finish } = await startGroup(kinds)
  use(1)
  expect(await stop(0)).toEqual(['notes'])
  for (const machine of machines.slice(1)) run.crash(machine)
  run.restart(machines[0])
  expect([await voters(), await write()]).toEqual(['0', true])
  for (const machine of machines) run.restart(machine)
  await voters()
  expect(await finish(run.depart(machines[0], 2_000, 'yield'))).toEqual([])
  run.crash(machines[0])
  expect(await write()).toBe(true)
  run.restart(machines[0])
  expect(await voters()).toBe('0')
})

test('two servers pass the vote to each other, and the last one keeps it', async () => {
  const { run, machines, voters, stop } = await startGroup('aas')
  expect(await stop(0)).toEqual([])
  expect(await voters()).toBe('1')
  expect(await stop(1)).toEqual(['notes'])
  run.crash(machines[2])
  run.restart(machines[1])
  expect(await voters()).toBe('1')
})

test.each([
  ['uu', '1'],
  ['aa', '1'],
  ['ss', '1'],
  ['au', '0'],
  ['us', '0'],
  ['uuu', '012'],
])('if the second of %s does the work of the first, %s vote', async (kinds, expected) => {
  const { run, machines, voters, use } = await startGroup(kinds)
  run.dispensable.add(machines[0].id)
  use(0)
  expect(await voters()).toContain('0')
  use(1)
  expect(await voters()).toBe(expected)
})

test('a worker can do without a dispensable machine while the third is off', async () => {
  const { run, machines, voters, stop, write, use } = await startGroup('sss')
  run.dispensable.add(machines[0].id)
  use(1)
  await stop(2)
  expect(await voters()).toBe('1')
  run.crash(machines[0])
  expect(await write()).toBe(true)
})

test.each([
  ['ssa', true],
  ['uuu', false],
  ['ass', false],
])('when the first two of %s vanish at once, writes succeed: %s', async (kinds, isServed) => {
  const { run, machines, write } = await startGroup(kinds)
  for (const machine of machines.slice(0, 2)) run.crash(machine)
  expect(await write()).toBe(isServed)
  for (const machine of machines) run.restart(machine)
  expect(await write()).toBe(true)
})

test.each([false, true])('a sole voter waits for a standby that is in sync (planted bug: %s)', async (hasBug) => {
  const { machines, write } = await startGroup('as')
  if (hasBug) onTestFinished(vi.spyOn(Leader.prototype, 'secondCopyIndex', 'get').mockReturnValue(Infinity).mockRestore)
  machines[1].syncMs = 70
  await write('precious')
  expect(JSON.stringify(machines[1].disk.stored.entries).includes('precious')).toBe(!hasBug)
})

test('the last voter is removed only if a standby can take over', async () => {
  const { run, machines, voters } = await startGroup('as')
  run.crash(machines[1])
  await voters()
  run.change('remove', machines[0].id)
  expect(await voters()).toBe('0')
  run.restart(machines[1])
  expect(await voters()).toBe('0')
  run.change('remove', machines[0].id)
  expect(await voters()).toBe('1')
  expect(run.status(machines[1]).configuration.learners).toEqual([])
})

test('a standby learns of a removal that it slept through', async () => {
  const { run, machines, voters } = await startGroup('ass')
  run.crash(machines[1])
  run.change('remove', machines[1].id)
  await voters()
  run.restart(machines[1])
  await voters()
  expect(run.events.filter(({ type }) => type === 'removed')).toHaveLength(1)
})

describe('under faults, departures and changing availabilities', SLOW, () => {
  const runSeed = (seed: number) => runWithFaults(seed, {}, dynamicProfileOf(seed))

  test('a group is linearizable, never has two leaders and recovers', async () => {
    for (let seed = 0; seed < sweep(150, 1_200); seed++) await runSeed(seed)
  })

  test('a leader that drops all silent voters in one step is caught', async () => {
    const { next } = DynamicVotes.prototype
    const bug = vi.spyOn(DynamicVotes.prototype, 'next').mockImplementation(function (configuration, chosen) {
      const voters = configuration.voters.filter(({ peer }) => chosen.includes(peer))
      if (voters.length !== 1 || configuration.voters.length < 3) return next.call(this, configuration, chosen)
      return { type: 'configure', configuration: { ...configuration, voters } }
    })
    onTestFinished(bug.mockRestore)
    await expect(searchSeeds(runSeed, { first: 0, last: 1_200 })).rejects.toThrow(/safety|linearizability/)
  })
})
