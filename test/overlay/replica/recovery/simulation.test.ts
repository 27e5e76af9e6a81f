import { afterEach, expect, test, vi } from 'vitest'
import { GroupRecovery, shuffle } from '../../../../overlay/index.ts'
import { ReplicaCopy } from '../../../../overlay/replica/recovery/replica-copy.ts'
import { StateMachine } from '../../../../overlay/replica/state/index.ts'
import { RecoveryRun } from './recovery-run.ts'

const SETTLE_MS = 5_000
const KEPT = "the best survivor's writes are kept"
const ONE_HISTORY = 'all machines share one history'
const STOPPED = 'the old majority stays stopped'
const NOT_DESTROYED = 'no acknowledged write is destroyed'

afterEach(() => void vi.restoreAllMocks())

/** Recovers a minority while the majority keeps writing behind a partition. Returns the invariants that were broken. */
async function play(seed: number): Promise<string[]> {
  const run = new RecoveryRun(seed, seed % 2 === 0 ? 3 : 5)
  const { sim, ids } = run
  await run.start()
  const lost = shuffle([...ids], sim.rng)
  const survivors = lost.splice(0, Math.floor(ids.length / 2))
  const best = survivors.at(-1)!
  const split = async (...sides: string[][]): Promise<void> => {
    sim.network.partition(sides)
    await sim.run(SETTLE_MS)
  }
  const broken: string[] = []

  await split(survivors.slice(0, -1), [best, ...lost])
  const before = await run.write([best, ...lost])
  await sim.run(1_000)
  await split(survivors, lost)
  const behind = await run.write(lost)
  expect([before.length, behind.length, await run.recover(survivors)]).toEqual([lost.length + 1, lost.length, 1])
  // A rebuild takes about 25 ms, so this interrupts it at any step, or not at all.
  await sim.run(sim.rng.below(40))
  run.reboot(best)
  await sim.run(100)
  await run.recover(survivors)
  await sim.run(SETTLE_MS)
  const after = await run.write(survivors)
  behind.push(...(await run.write(lost)))
  if ((await run.missingAt(best, before)).length > 0) broken.push(KEPT)
  const indexesOf = (keys: string[]): number[] => keys.map((key) => run.indexes.get(key)!)
  expect(Math.min(...indexesOf(after))).toBeGreaterThan(Math.max(...indexesOf(behind)))

  for (const id of lost) if (sim.rng.below(2) === 0) run.reboot(id)
  sim.network.heal()
  run.spread(ids)
  await run.write(ids)
  await sim.run(SETTLE_MS)
  after.push(...(await run.write(ids)))
  if (after.length < survivors.length + ids.length) broken.push(ONE_HISTORY)
  for (const id of ids) if ((await run.missingAt(id, after)).length > 0) broken.push(ONE_HISTORY)

  for (const id of lost) run.reboot(id)
  await split(survivors, lost)
  if (
    lost.some((id) =>
      run
        .groupsAt(id)
        .list()
        .some(({ role }) => role === 'leader'),
    )
  )
    broken.push(STOPPED)

  sim.network.heal()
  await sim.runTask(
    () => Promise.allSettled(lost.map((id) => run.clientAt(best).change('add', id, { timeoutMs: SETTLE_MS }))),
    2 * SETTLE_MS,
  )
  await sim.run(1_000)
  if ((await run.notSetAside(await run.missingAt(best, run.acknowledged))).length > 0) broken.push(NOT_DESTROYED)
  return broken
}

test('an old majority that learns of the recovery does not split the group', async () => {
  for (let seed = 1; seed <= 12; seed++) expect(await play(seed), `seed ${seed}`).toEqual([])
})

test.each([
  ['old replicas stay open', STOPPED, () => vi.spyOn(GroupRecovery.prototype, 'isCurrent').mockReturnValue(true)],
  [
    'diverged replicas are deleted',
    NOT_DESTROYED,
    () => vi.spyOn(ReplicaCopy.prototype, 'divergenceFrom').mockReturnValue(undefined),
  ],
  [
    'the log is not replayed',
    KEPT,
    () => vi.spyOn(ReplicaCopy.prototype, 'replay').mockImplementation(async (service) => new StateMachine(service)),
  ],
])('planted bug: if %s, "%s" fails', async (_, invariant, plant) => {
  plant()
  expect(await play(2)).toContain(invariant)
})

test('a group with a quorum is left alone, even during an election', async () => {
  const run = new RecoveryRun(1, 3)
  await run.start()
  run.sim.crash(run.ids[0]!)
  expect(await run.recover(run.ids.slice(1))).toBe(0)
})

test('of several recoveries during a partition, one wins and the others are set aside', async () => {
  const run = new RecoveryRun(1, 3)
  const { sim, ids } = run
  await run.start()
  sim.network.partition(ids.map((id) => [id]))
  await sim.run(SETTLE_MS)
  for (const id of ids) await run.recover([id])
  const keys = await run.write(ids)
  sim.network.heal()
  run.spread(ids)
  const missing = await run.missingAt(ids[0]!, keys)
  expect([keys.length, missing.length]).toEqual([3, 2])
  for (const id of ids) expect(await run.missingAt(id, keys)).toEqual(missing)
  expect(await run.notSetAside(missing)).toEqual([])
})

test('set-aside replicas are the source if the rebuilt group is lost as well', async () => {
  const run = new RecoveryRun(1, 3)
  const [first, ...others] = run.ids as [string, ...string[]]
  await run.start()
  run.sim.network.partition([[first], others])
  await run.sim.run(SETTLE_MS)
  const keys = await run.write(others)
  await run.recover([first])
  run.spread(run.ids)
  expect([keys.length, await run.recover(others)]).toEqual([2, 1])
  expect(await run.missingAt(others[0]!, keys)).toEqual([])
})
