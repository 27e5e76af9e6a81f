import { expect, test } from 'vitest'
import { differenceOf, unitSetOf } from '../../../../aem/protocol/index.ts'
import { BackupRoom } from '../../../../aem/service/results/backup-room.ts'
import { BackupStore } from '../../../../aem/service/results/backup-store.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const COST = 64 * 1024
const unit = (index: number): string => `${'a'.repeat(26)}.1.${index}`

/** A store that is full with four backups, of which the log releases those in `spare`. The last has gaps. */
async function setUp(spare: readonly number[]) {
  const options = { bytesMax: 4 * COST, keepMs: 1_000, wallMs: () => 0 }
  const store = new BackupStore(temporaryDirectory(), options)
  for (const index of [0, 1, 2, 3]) {
    const part = { unitId: unit(index), totalBytes: 1, offset: 0, data: Buffer.from('x'), receipt: new Uint8Array(64) }
    await store.put('A', { keepMs: 100 + index, parts: [{ ...part, isWhole: index < 3 }] })
  }
  const shed = async (_lot, units) => ({
    units: differenceOf(units, unitSetOf(spare.map(unit))),
    failure: new Error('no'),
  })
  const backups = { isWhole: async ({ isWhole }) => isWhole }
  const room = new BackupRoom({ store, backups, keeper: () => ({ shed }), log: { warn() {} } } as never)
  const left = async () => (await store.find(() => true)).map(({ unitId }) => Number(unitId.at(-1)))
  return { options, room, left }
}

test('a new backup displaces the oldest that the log releases, then one with gaps, and never an only copy', async () => {
  const { room, left } = await setUp([1])
  await room.make('A', COST)
  expect(await left()).toEqual([0, 2, 3])
  await room.make('A', 2 * COST)
  expect(await left()).toEqual([0, 2])
  await room.make('A', 3 * COST)
  expect(await left()).toEqual([0, 2])
})

test('a lowered limit removes the spare backups, and leaves the only copies to be moved', async () => {
  const { options, room, left } = await setUp([2])
  options.bytesMax = COST
  await room.trim()
  expect([await left(), room.hasExcess]).toEqual([[0, 1], true])
})
