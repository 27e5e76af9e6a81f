import { afterEach, expect, test, vi } from 'vitest'
import { VOLUME } from '../../../../sim/files/index.ts'
import { OfflineWork } from '../../../../xfs/protocol/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { searchSeeds } from '../../../support/planted-bugs.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { append, OfflineGrid, readAll, write } from './offline-grid.ts'

const INVARIANT = 'every acknowledged write survives, under its name or as a conflict file'
const ROUNDS_COUNT = 12

/**
 * Three users append words to shared logs and write files of their own, while their machines are cut off and crash.
 * Returns how many writes were acknowledged offline.
 */
async function run(seed: number, plant?: (offline: OfflineGrid) => void): Promise<number> {
  const offline = await OfflineGrid.start(seed)
  const { simulation, grid } = offline
  const { rng, network } = simulation
  plant?.(offline)
  const acknowledged: { readonly name: string; readonly word: string }[] = []
  let [wordsCount, offlineCount] = [0, 0]
  const use = async (number: number): Promise<void> => {
    const daemon = offline.at(number)
    const word = `w${++wordsCount}`
    const name = rng.below(3) === 0 ? word : `log${rng.below(2)}`
    await (name === word ? write : append)(daemon, `/d/${name}`, `${word} `)
    acknowledged.push({ name, word })
    if (daemon.offline.hasBranch(VOLUME)) offlineCount++
  }
  for (let round = 0; round < ROUNDS_COUNT; round++) {
    for (let count = 0; count < 6; count++) {
      const number = rng.below(3)
      // A write that fails has promised nothing.
      simulation.act(
        rng.below(12_000),
        () => void (simulation.isUp(offline.idOf(number)) && use(number).catch(() => {})),
      )
    }
    const [fault, id] = [rng.below(6), offline.idOf(rng.below(3))]
    await simulation.run(rng.below(6_000))
    if (fault === 0) network.partition([[id]])
    else if (fault === 1) network.partition(grid.ids.map((one) => [one]))
    else if (fault === 2) grid.crash(id)
    else if (fault === 3) await offline.reboot(grid.ids.indexOf(id))
    else {
      network.heal()
      for (const one of grid.ids) grid.restart(one)
    }
    await simulation.run(6_000)
  }
  await simulation.run(60_000)
  await offline.heal()
  const files = Object.entries(await offline.run(() => readAll(offline.at(0))))
  for (const { name, word } of acknowledged) {
    const versions = files.filter(([one]) => one === name || one.startsWith(`${name}.conflict-`))
    const counts = versions.map(([, text]) => text.split(' ').filter((one) => one === word).length)
    if (!counts.some((count) => count > 0)) throw new Error(`${INVARIANT}: ${name} lacks ${word} with seed ${seed}`)
    if (counts.some((count) => count > 1)) throw new Error(`${name} has ${word} twice with seed ${seed}`)
  }
  return offlineCount
}

afterEach(() => void vi.restoreAllMocks())

test(INVARIANT, SLOW, async () => {
  let offlineCount = 0
  for (const seed of seedsFrom(1, 10, 300)) offlineCount += await run(seed)
  expect(offlineCount).toBeGreaterThan(50)
})

test('finds a journal that is not on disk when a write is acknowledged', SLOW, async () => {
  const plant = ({ grid }: OfflineGrid): void => {
    for (const { branchDisk } of grid.machines.values()) {
      const { branches } = branchDisk
      vi.spyOn(branches, 'set').mockImplementation((id, branch) =>
        Map.prototype.set.call(branches, id, { ...branch, records: [] }),
      )
    }
  }
  await expect(searchSeeds((seed) => run(seed, plant), { last: 20 })).rejects.toThrow(INVARIANT)
})

test.for([false, true])(
  "garbage collection spares a branch's objects unless that check is removed: %s",
  SLOW,
  async (isPlanted) => {
    const offline = await OfflineGrid.start(1)
    await offline.isolate(1)
    const daemon = offline.at(1)
    await offline.run(() => write(daemon, '/d/a', 'offline'))
    // The merge is held up, as it would be by a missing key.
    const blocked = vi.spyOn(daemon.writer, 'upload').mockRejectedValue(new Error('not now'))
    const check = isPlanted ? vi.spyOn(OfflineWork.prototype, 'hasBranch').mockReturnValue(false) : undefined
    offline.simulation.network.heal()
    await offline.simulation.run(120_000)
    for (let pass = 0; pass < 2; pass++) await offline.run(() => daemon.collector.collect(0))
    await offline.run(() => daemon.reclaimer.reclaim())
    check?.mockRestore()
    blocked.mockRestore()
    await offline.heal()
    expect(await offline.run(() => readAll(offline.at(0)))).toEqual(isPlanted ? {} : { a: 'offline' })
  },
)
