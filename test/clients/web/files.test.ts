import { setImmediate as settle } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import {
  LISTED_COUNT_MAX,
  readListing,
  type DirectoryReader,
  type Entry,
} from '../../../clients/web/pages/files/listing.ts'
import { displayName, fileRoute } from '../../../clients/web/pages/files/paths.ts'
import { replicationState } from '../../../clients/web/pages/files/replication.ts'
import { readTrash } from '../../../clients/web/pages/files/trash-listing.ts'
import { UploadQueue, UPLOADS_COUNT_MAX, type NewUpload } from '../../../clients/web/pages/files/upload-queue.ts'

describe('a large directory', () => {
  const names = Array.from({ length: 2 * LISTED_COUNT_MAX }, (_, index) => `f${index}`).sort()
  const entries = names.map((name) => ({ name, type: 'file' }) as Entry)
  const reader: DirectoryReader = {
    find: async (wanted) => entries.find(({ name }) => name === wanted),
    async page(after) {
      const rest = entries.filter(({ name }) => name > after)
      return { entries: rest.slice(0, 250), isWhole: rest.length <= 250 }
    },
  }

  test.each(['', 'f', 'f1', 'f3999', 'a', 'g', '..'])('lists each name that starts with "%s" once', async (prefix) => {
    const pages: string[][] = []
    for (let after: string | undefined = ''; after !== undefined;) {
      const listing = await readListing(reader, { prefix, after })
      pages.push(listing.entries.map(({ name }) => name))
      after = listing.next
    }
    const expected = names.filter((name) => name.startsWith(prefix))
    expect(pages.flat()).toEqual(expected)
    expect(pages).toHaveLength(Math.ceil(expected.length / LISTED_COUNT_MAX) || 1)
  })
})

describe('the trash', () => {
  const entryOf = (path: string, remover?: number) =>
    ({
      id: 1,
      path: path.replace(/\/$/, ''),
      type: path.endsWith('/') ? 'directory' : 'file',
      sizeBytes: 0,
      reason: 'removed',
      atMs: 0,
      remover,
    }) as const

  test('counts with a folder only what restoring or purging it by its remover takes', async () => {
    const entries = [
      entryOf('/d/', 7),
      entryOf('/d-x', 7),
      entryOf('/d/a', 7),
      entryOf('/d/a', 7),
      entryOf('/d/b', 8),
      entryOf('/d/e/', 8),
      entryOf('/d/e/f', 7),
      entryOf('/s/'),
      entryOf('/s/a'),
    ]
    const { rows } = await readTrash(async () => ({ entries }), { top: '/', from: '' })
    expect(rows.map(({ path, contentsCount }) => `${path} ${contentsCount}`).join()).toBe(
      '/d 2,/d-x 0,/d/a 0,/d/b 0,/d/e 0,/s 0,/s/a 0',
    )
  })

  test('marks a folder whose contents continue on the next page', async () => {
    const files = Array.from({ length: LISTED_COUNT_MAX }, (_, at) => entryOf(`/d/${at}`, 7))
    const page = { entries: [entryOf('/c/', 7), entryOf('/d/', 7), ...files], next: 'more' }
    expect(await readTrash(async () => page, { top: '/', from: '' })).toMatchObject({
      rows: [{ isPartial: false }, { isPartial: true }],
      next: 'more',
    })
  })
})

describe('the upload queue', () => {
  const fileAt = (path: string): NewUpload => ({ volume: 'home', path, file: new Blob(['text']) })
  const statesOf = async ({ uploads }: UploadQueue): Promise<string[]> => {
    await settle()
    return uploads.map(({ state }) => state.type)
  }

  test('asks again if the file changes before it is replaced', async () => {
    let version = 7
    const queue = new UploadQueue({
      find: async () => ({ version, sizeBytes: 1, modifiedMs: 0 }),
      async send({ ifVersion }) {
        if (ifVersion !== version) throw Object.assign(new Error('refused'), { code: ifVersion ? 'ESTALE' : 'EEXIST' })
      },
    })
    queue.add([fileAt('/a')])
    expect(await statesOf(queue)).toEqual(['conflict'])
    version++
    queue.resume(queue.uploads)
    expect(await statesOf(queue)).toEqual(['conflict'])
    queue.resume(queue.uploads)
    expect(await statesOf(queue)).toEqual(['done'])
  })

  test('continues after a failure, and does not call a file cancelled once it has been sent in full', async () => {
    const queue = new UploadQueue({
      find: async () => undefined,
      async send({ path, file }, signal, onProgress) {
        if (path === '/bad') throw new Error('quota exceeded')
        onProgress(path === '/sent' ? file.size : 1)
        await new Promise((_, reject) => signal.addEventListener('abort', reject))
      },
    })
    queue.add(['/bad', '/sent', '/c', '/d', '/e'].map(fileAt))
    expect(await statesOf(queue)).toEqual(['failed', 'sending', 'sending', 'sending', 'waiting'])
    queue.cancel(queue.uploads)
    expect(await statesOf(queue)).toEqual(['failed', 'sending', 'cancelled', 'cancelled', 'cancelled'])
    expect(() => queue.add(Array<NewUpload>(UPLOADS_COUNT_MAX).fill(fileAt('/f')))).toThrow('roost fs put -r')
  })
})

test("a file's route cannot lead to another route", () => {
  const route = fileRoute({ volume: 'home', path: '/../../../vo/policy?a#b' })
  expect(new URL(route, 'http://roost').pathname).toBe(route)
})

test('invisible characters in a name are shown', () => {
  expect(displayName(' a b\n\u202efdp.exe é ')).toBe('␣a b\\n\\u202efdp.exe é␣')
})

test.each([
  ['Not checked yet', {}],
  ['Healthy', { byCopies: [0, 0, 5, 1] }],
  ['Moving copies', { byCopies: [0, 0, 5], leavingCount: 1 }],
  ['Missing copies', { byCopies: [0, 1, 4] }],
  ['Repairing', { byCopies: [0, 1, 4], repairing: { leftCount: 1, leftBytes: 1, replaced: [] } }],
  ['Data unavailable', { byCopies: [1, 1, 3] }],
])('summarises a volume with two copies as "%s"', (label, health) => {
  expect(replicationState(health, 2).label).toBe(label)
})
