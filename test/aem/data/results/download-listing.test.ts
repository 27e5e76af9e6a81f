import { expect, test } from 'vitest'
import { listForDownload, type ResultEntry, type ResultSource } from '../../../../aem/data/results/index.ts'
import { folderWith } from '../folders/fixture.ts'

const unit = { unitId: 'unit', node: 'node', index: 0, hasExited: true }
const file = (name: string, more = {}): ResultEntry => ({ type: 'file', name, bytes: 1, mode: 0, mtimeMs: 0, ...more })
const out: ResultEntry = { type: 'directory', name: 'out', mode: 0o755 }

test.for<[string, ResultEntry[], Record<string, string>, boolean[]]>([
  ['new names', [out, file('out/a'), file('b')], { 'out/other': '' }, [false]],
  ['a name that is taken', [out, file('out/a')], { 'out/a': '' }, [false, true]],
  ['a file in place of a directory', [out, file('out/a')], { out: '' }, [false, true]],
  ['the log of a local database', [file('db-wal')], { db: '' }, [false, true]],
  ['a backup, which has hashes anyway', [file('a', { sha256: 'hash' })], { a: '' }, [false]],
])('asks for hashes only to compare files: %s', async ([, entries, local, expected]) => {
  const asked: boolean[] = []
  const source: Pick<ResultSource, 'list'> = {
    async *list({ hashes = false }) {
      asked.push(hashes)
      for (const entry of entries) yield { type: 'entry', unitId: 'unit', entry }
      yield { type: 'end', unitId: 'unit', replica: 'node' }
    },
  }
  const listing = await listForDownload(source as ResultSource, unit, folderWith(local))
  expect([asked, listing.entries.map(({ entry }) => entry)]).toEqual([expected, entries])
})
