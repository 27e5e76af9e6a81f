import { expect, test } from 'vitest'
import type { ReplyOf } from '../../../../xfs/protocol/index.ts'
import { TRASHED_COUNT_MAX } from '../../../../xfs/protocol/catalog/removal-messages.ts'
import { CatalogFixture, OTHER, OWNER, signAuthorization, STORE } from './catalog-fixture.ts'

const id = 'home-000000000000'
const TRASH_MS = 3 * 86_400_000
const fails = (code: string): unknown => expect.objectContaining({ code })
const look = (fixture: CatalogFixture, path: string): unknown =>
  fixture.query({ type: 'look', place: { path }, isLink: false })
const fate = (fixture: CatalogFixture, peer = STORE): unknown => fixture.query({ type: 'fate', id }, peer)

/** Returns a catalog whose volume had a file, a snapshot and a deleted file when it was removed. */
function removed(prepare?: (fixture: CatalogFixture) => void): CatalogFixture {
  const fixture = new CatalogFixture()
  fixture.execute({ type: 'set-policy', trashMs: TRASH_MS })
  fixture.write('/deleted', 3)
  fixture.execute({ type: 'make-snapshot', name: 's' })
  fixture.execute({ type: 'remove', place: { path: '/deleted' }, isDirectory: false })
  fixture.write('/file', 5)
  prepare?.(fixture)
  fixture.execute({ type: 'trash-volume', id })
  return fixture
}

function createAgain(fixture: CatalogFixture, newId: string, atMs: number): void {
  const word = signAuthorization(OWNER, { atMs })
  fixture.execute({ type: 'found', id: newId, word, secret: new Uint8Array(16), copiesCount: 1, quorumCount: 1 })
}

test('a removed volume is not found, and its owner restores it whole, also from a Raft snapshot', () => {
  const [before, fixture] = [removed(), new CatalogFixture()]
  const load = fixture.catalog.restore()
  for (const chunk of before.catalog.snapshot()) load(chunk)
  expect(() => look(fixture, '/file')).toThrow(fails('VOLUME_NOT_FOUND'))
  expect(() => fixture.write('/new', 1)).toThrow(fails('VOLUME_NOT_FOUND'))
  expect(fate(fixture)).toMatchObject({ isRemoved: false })
  expect(() => fixture.execute({ type: 'dissolve', removedCount: 1 })).toThrow(fails('CONFLICT'))
  fixture.advance(2 * 86_400_000)
  expect(() => fixture.execute({ type: 'restore-volume', by: OTHER, id })).toThrow(fails('EPERM'))
  fixture.execute({ type: 'restore-volume', id })
  expect(look(fixture, '/file')).toMatchObject({ entry: { sizeBytes: 5 } })
  expect(look(fixture, '/.snap/s/deleted')).toMatchObject({ entry: { sizeBytes: 3 } })
  expect(fixture.query({ type: 'trash', path: '/', from: '' })).toMatchObject({ entries: [{ path: '/deleted' }] })
})

test('a new volume with the name starts empty, and leaves the removed one restorable', () => {
  const fixture = removed()
  createAgain(fixture, 'home-111111111111', 2)
  expect(() => look(fixture, '/file')).toThrow(fails('ENOENT'))
  expect(() => fixture.query({ type: 'references', id, fence: 1, from: '', isAnyStore: true })).toThrow(
    fails('VOLUME_NOT_FOUND'),
  )
  expect(() => fixture.execute({ type: 'restore-volume', id })).toThrow(fails('EEXIST'))
  fixture.execute({ type: 'trash-volume', id: 'home-111111111111' })
  fixture.execute({ type: 'restore-volume', id })
  expect(look(fixture, '/file')).toMatchObject({ entry: { sizeBytes: 5 } })
})

test('a removed volume is purged when its time has passed, or by its owner', () => {
  const [waiting, purged] = [removed(), removed()]
  for (const isRemoved of [false, true]) {
    waiting.advance(TRASH_MS - 1)
    waiting.execute({ type: 'tidy-volumes' })
    expect(fate(waiting)).toMatchObject({ isRemoved })
  }
  expect(() => purged.execute({ type: 'tidy-volumes', isCrowded: true }, OTHER)).toThrow(fails('DENIED'))
  expect(() => purged.execute({ type: 'remove-volume', by: OTHER, id, ifTrashed: true })).toThrow(fails('EPERM'))
  purged.execute({ type: 'remove-volume', id, ifTrashed: true })
  expect(fate(purged)).toMatchObject({ isRemoved: true })
  expect(() => purged.execute({ type: 'restore-volume', id })).toThrow(fails('VOLUME_NOT_FOUND'))
})

test('the oldest of too many removed volumes with one name is purged', () => {
  const fixture = removed()
  for (let count = 1; count <= TRASHED_COUNT_MAX; count++) {
    expect(fate(fixture)).toMatchObject({ isRemoved: false })
    const next = `home-${String(count).padStart(12, '0')}`
    createAgain(fixture, next, 1 + count)
    fixture.execute({ type: 'set-policy', trashMs: TRASH_MS })
    fixture.write('/file', 1)
    fixture.execute({ type: 'trash-volume', id: next })
  }
  expect(fate(fixture)).toMatchObject({ isRemoved: true })
})

test('a purge spares a volume that has just been restored', () => {
  const fixture = removed()
  fixture.execute({ type: 'restore-volume', id })
  expect(() => fixture.execute({ type: 'remove-volume', id, ifTrashed: true })).toThrow(fails('VOLUME_NOT_FOUND'))
})

test('nothing is kept of a volume without a trash or without contents', () => {
  const bare = new CatalogFixture()
  bare.execute({ type: 'set-policy', trashMs: TRASH_MS })
  bare.execute({ type: 'trash-volume', id })
  for (const fixture of [bare, removed((one) => one.execute({ type: 'set-policy', trashMs: 0 }))])
    expect(fate(fixture)).toMatchObject({ isRemoved: true })
})

test('a store gives up its copies, and the volume goes with a last one unless the store is draining', () => {
  const extents = [{ hash: 'a'.repeat(64), bytes: 7, stores: [0, 1] }]
  const fixture = removed((one) =>
    one.execute({ type: 'write', place: { path: '/two' }, mode: 0o644, sizeBytes: 7, stores: [STORE, OTHER], extents }),
  )
  const release = (store: string, keepsLast: boolean): boolean =>
    (fixture.execute({ type: 'release-volume', id, keepsLast }, store) as ReplyOf<'released'>).isReleased
  expect(fate(fixture, OTHER)).toMatchObject({ trashed: { bytes: 7 } })
  expect([release(OTHER, false), release(STORE, true)]).toEqual([true, false])
  expect(fate(fixture, OTHER)).toMatchObject({ isRemoved: false, trashed: { bytes: 0 } })
  expect(release(STORE, false)).toBe(true)
  expect(fate(fixture)).toMatchObject({ isRemoved: true })
})
