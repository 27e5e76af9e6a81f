import { expect, test } from 'vitest'
import { WRITING_MS, type ReplyOf } from '../../../../xfs/protocol/index.ts'
import { archive } from './archive-fixture.ts'
import { CatalogFixture, OTHER, OWNER } from './catalog-fixture.ts'

const place = { path: '/log' }
const fails = (code: string): unknown => expect.objectContaining({ code })

/** Returns a catalog with one file, which a member's mount has reported as open for writing. */
function withWriter(by = OWNER) {
  const fixture = new CatalogFixture()
  const { inode, version } = (fixture.write(place.path, 10) as ReplyOf<'entry'>).entry
  let sequence = 0
  const report = (...inodes: number[]): unknown =>
    fixture.execute({
      ...{ type: 'mount-batch', by, volume: 'home-000000000000', mount: 1, sequence: ++sequence },
      changes: [{ type: 'writing', inodes }],
    })
  report(inode)
  return { fixture, version, close: () => report() }
}

test('a file is not freed until its writer closes it', () => {
  const { fixture, close } = withWriter()
  expect(archive(fixture, '/')).toEqual(['locked'])
  close()
  expect(archive(fixture, '/')).toEqual(['done'])
})

test('a report ends if its mount is silent, and counts only for a member who may write', () => {
  const { fixture } = withWriter()
  fixture.advance(WRITING_MS)
  expect(archive(fixture, '/')).toEqual(['done'])
  expect(archive(withWriter(OTHER).fixture, '/')).toEqual(['done'])
})

test('a file expires only after its writer has closed it', () => {
  const { fixture, close } = withWriter()
  const lookLater = (): unknown => {
    fixture.advance(15_000)
    fixture.execute({ type: 'tidy' })
    return fixture.query({ type: 'look', place, isLink: false })
  }
  fixture.execute({ type: 'set-lifetime', place, forMs: 1 })
  expect(lookLater()).toMatchObject({ entry: { sizeBytes: 10 } })
  close()
  expect(lookLater).toThrow(fails('ENOENT'))
})

test('a move does not remove a file that is open for writing', () => {
  const { fixture, version, close } = withWriter()
  const remove = (): unknown =>
    fixture.execute({ type: 'remove-version', place, isDirectory: false, ifVersion: version, ifClosed: true })
  expect(remove).toThrow(fails('EBUSY'))
  close()
  expect(remove()).toEqual({ type: 'done' })
})

test('resolving a conflict does not discard a file until its writer closes it', () => {
  const { fixture, close } = withWriter()
  fixture.execute({ type: 'set-policy', trashMs: 60_000 })
  fixture.write('/copy', 5)
  fixture.execute({ type: 'add-conflict', kind: 'changed', machine: 'm', place, copy: 'copy' })
  const { id } = (fixture.query({ type: 'conflicts', from: '' }) as ReplyOf<'conflicts'>).conflicts[0]!
  const resolve = (): unknown => fixture.execute({ type: 'resolve-conflict', id, keep: 'other' })
  expect(resolve).toThrow(fails('EBUSY'))
  close()
  expect(resolve()).toEqual({ type: 'done' })
})
