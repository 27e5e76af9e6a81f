import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { StoredCatalog } from '../../migrations/catalog/index.ts'
import { StateMachine } from '../../overlay/replica/state/index.ts'
import { OTHER, OWNER } from '../xfs/protocol/catalog/catalog-fixture.ts'
import { formerLog, HOST } from './former-log.ts'

/** What the catalog of release 0.4 made of `formerLog` for each seed. */
const RELEASED_DIGESTS = [
  ...['4411cfb98cb692fd', 'c046235583e64b99', 'f36f9bc051102202', '5793984426c8ad76', '1e8aaf4391facf79'],
  ...['73255723e2121a9b', '9d6ec7a44503b03d', 'db613e4b6aac1d42', 'a03ac3cb1e4b191a', 'b6785334489fc9c5'],
]

function digestOf({ service }: StateMachine): string {
  const sorted = (_key: string, value: any) =>
    value && typeof value === 'object' && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1)))
      : value
  return createHash('sha256')
    .update(JSON.stringify([...service.snapshot()], sorted))
    .digest('hex')
    .slice(0, 16)
}

function replay(entries: readonly any[], machine = new StateMachine(new StoredCatalog(HOST))): StateMachine {
  for (const entry of entries) machine.apply(entry)
  return machine
}

function restarted(machine: StateMachine): StateMachine {
  const next = new StateMachine(new StoredCatalog(HOST))
  const restore = next.restore(machine.appliedIndex)
  for (const chunk of { [Symbol.iterator]: () => machine.snapshot() }) restore.take(chunk)
  restore.finish()
  return next
}

/** Returns the entries with which an upgraded leader continues a log. */
function continuation(last: any): any[] {
  const begin = { type: 'begin', format: 8, index: last.index + 1, term: 2, atMs: last.atMs }
  const commands = formerLog(0).slice(3)
  const at = (index: number) => ({ index, sequence: index, settled: index, term: 2, atMs: last.atMs })
  return [begin, ...commands.map((entry, count) => ({ ...entry, ...at(begin.index + 1 + count) }))]
}

test.each(RELEASED_DIGESTS.map((digest, seed) => [seed, digest] as const))(
  'replays a log of formats 1 to 6 exactly as release 0.4 did: seed %i',
  (seed, digest) => expect(digestOf(replay(formerLog(seed)))).toBe(digest),
)

test.each([
  [2, '15753510b7a67869'],
  [4, '1b3c279149d47332'],
  [9, 'e03814dd23d81409'],
])('replays a log of format 7 exactly as it was applied: seed %i', (seed, digest) => {
  const entries = formerLog(seed).filter(({ command }) => !['upgrade', 'purge'].includes(command?.type))
  const machine = replay([{ type: 'begin', format: 7, index: 0, term: 1, atMs: 0 }, ...entries])
  const { rows, volume } = machine.service as StoredCatalog
  const { format: _format, ...unmarked } = volume!
  rows.volume.set('', unmarked)
  expect(digestOf(machine)).toBe(digest)
})

test.each([
  // Columns: the directory's group, the file's mode, group and ACL entry, and then its mode and whether it is listed.
  ['lab', 0o640, 'lab', undefined, 0o640, false],
  ['lab', 0o644, '', undefined, 0o644, false],
  ['lab', 0o640, '', undefined, 0o600, true],
  ['lab', 0o664, '', undefined, 0o644, true],
  ['', 0o640, 'lab', undefined, 0o640, true],
  ['', 0o755, '', 0, 0o700, true],
  ['', 0o600, '', 4, 0o640, true],
])(
  'under group %j, a file with mode %o, group %j and entry %s is never opened',
  (above, mode, group, rights, after, isListed) => {
    const [open, found, vouch] = formerLog(0)
    const place = { path: '/f' }
    const entry = { of: 'member', member: OTHER, isDefault: false, rights }
    const commands = [
      { type: 'set-group', name: 'lab', given: [OTHER], gone: [] },
      { type: 'write', place, mode, sizeBytes: 0, stores: [], extents: [] },
      { type: 'set', place, group },
      ...(rights === undefined ? [] : [{ type: 'set-access', place, changes: [entry] }]),
      { type: 'set', place: { path: '/' }, group: above },
    ].map((command, at) => ({ ...found, index: 4 + at, sequence: 4 + at, command: { by: OWNER, atMs: 1, ...command } }))
    const { service } = replay([
      open,
      found,
      vouch,
      ...commands,
      { type: 'begin', format: 8, index: 99, term: 2, atMs: 0 },
    ])
    const { tree, volume } = service as StoredCatalog
    const file = tree.inode(tree.at('/f')!)
    expect([file.mode, file.group ?? '', file.members]).toEqual([after, above, undefined])
    expect([file.former !== undefined, volume?.hasClosedFiles === true]).toEqual([isListed, isListed])
  },
)

test.each([0, 1, 3])('replicas that stopped at different positions agree after the migration: seed %i', (seed) => {
  const former = formerLog(seed)
  const log = [...former, ...continuation(former.at(-1))]
  const digests = [1, 60, former.length - 1, former.length, former.length + 1, log.length - 9].map((count) =>
    digestOf(replay(log.slice(count), restarted(replay(log.slice(0, count))))),
  )
  expect(new Set(digests)).toEqual(new Set([digestOf(replay(log))]))
})

test.each([
  [3, 1],
  [4, 0],
])('in format %i, removing the pin of an expired file left %i files', (format, count) => {
  const [open, found] = formerLog(0)
  const place = { path: '/a' }
  const commands = [
    { type: 'upgrade', format },
    { type: 'write', place, mode: 0o644, sizeBytes: 0, stores: [], extents: [] },
    { type: 'pin', place, forMs: 1e6 },
    { type: 'set-lifetime', place, forMs: 1 },
    { type: 'tidy' },
    { type: 'unpin', place, isAll: true },
    { type: 'tidy' },
  ].map((command, at) => ({
    ...found,
    ...{ index: 3 + at, sequence: 3 + at, atMs: 2_000 + 10 * at },
    command: { by: found.command.by, atMs: 1, ...command },
  }))
  expect((replay([open, found, ...commands]).service as StoredCatalog).rows.entries.size).toBe(count)
})

test("a volume of format 1 follows today's rules after the migration", () => {
  const former = formerLog(0)
  const machine = replay(former)
  const { rows } = machine.service as StoredCatalog
  expect(rows.history.changes.size).toBe(0)
  replay(continuation(former.at(-1)), machine)
  expect(rows.history.changes.size).toBeGreaterThan(0)
})

test('refuses the log and the snapshot of a newer format, and changes nothing', () => {
  const machine = replay(formerLog(1))
  const [before, index] = [digestOf(machine), machine.appliedIndex]
  expect(() => machine.apply({ type: 'begin', format: 9, index: index + 1, term: 2, atMs: 0 })).toThrow(
    expect.objectContaining({ code: 'REPLICA_OUTDATED' }),
  )
  expect([digestOf(machine), machine.appliedIndex]).toEqual([before, index])
  expect(() => machine.restore(1).take({ type: 'time', atMs: 0, format: 9 })).toThrow(/format/)
})
