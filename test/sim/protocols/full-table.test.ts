import { expect, test } from 'vitest'
import { Catalogue, type Entry } from '../../../sim/protocols/full/catalogue.ts'
import { MemberTable } from '../../../sim/protocols/full/member-table.ts'
import { ManualEnv, peerIds } from '../../overlay/descriptor/manual-env.ts'

function signed(count: number) {
  const catalogue = new Catalogue()
  const sign = (peer: string, sequence: number): Entry =>
    catalogue.sign({ peer, addresses: [], attributes: {} }, sequence, new ManualEnv(peer))
  const tableOf = (records: readonly Entry[]): MemberTable => {
    const table = new MemberTable(catalogue)
    for (const record of records) table.add(record)
    return table
  }
  return { records: peerIds(count).map((peer) => sign(peer, 1)), sign, tableOf }
}

test('a table reveals nothing of the shared records that it has not received', () => {
  const { records, sign, tableOf } = signed(50)
  const [own, other, unknown] = records as [Entry, Entry, Entry]
  const table = tableOf([own, other])
  sign(other.peer, 2)
  expect(new Set(table.members())).toEqual(new Set([own, other]))
  expect([table.versionOf(other.peer), table.versionOf(unknown.peer)]).toEqual([other, undefined])
  expect(table.pickOther(own, new ManualEnv(own.peer).rng)).toBe(other)
  expect(table.firstFrom({ prefix: 0, bits: 0 }, 0.5, (member) => member !== own)).toBe(other)
})

test('a tombstone outranks its own version, and a newer record outranks the tombstone', () => {
  const { records, sign, tableOf } = signed(1)
  const first = records[0]!
  const table = tableOf([first])
  expect([table.markDead(first), table.add(first), table.liveCount]).toEqual([true, false, 0])
  const second = sign(first.peer, 2)
  expect([table.add(second), table.markDead(first), table.members()]).toEqual([true, false, [second]])
  expect(table.summary()).toEqual(tableOf([second]).summary())
})

test('a comparison finds what the peer lacks, what it should know to be dead, and what it alone has', () => {
  const { records, tableOf } = signed(50)
  const [ours, theirs, dead, ...common] = records as [Entry, Entry, Entry]
  const table = tableOf([ours, dead, ...common])
  table.markDead(dead)
  const hashes = tableOf([theirs, dead, ...common])
    .members()
    .map(({ hash }) => hash)
  expect(table.compare([0, 1], 1, hashes)).toEqual({ records: [ours], dead: [dead], wanted: [theirs.hash] })
})
