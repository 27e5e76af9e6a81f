import { hash } from 'node:crypto'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { FileEntry } from '../../../../aem/data/results/index.ts'
import type { UnitResults } from '../../../../aem/execution/index.ts'
import { fitFiles } from '../../../../aem/service/results/backup-contents.ts'

const UNREADABLE = '7'

function resultsOf(entries: readonly FileEntry[]): UnitResults {
  return {
    owner: '',
    entries: async () => entries,
    async *read(name, bytes) {
      if (name === UNREADABLE) throw new Error('gone')
      yield Buffer.alloc(bytes, name)
    },
  }
}

test('a backup stores the smallest files that fit, each once, where its name first occurs', async () => {
  const file = fc
    .tuple(fc.nat(60), fc.nat(5))
    .map(([name, bytes]): FileEntry => ({ type: 'file', name: String(name), bytes, mode: 0o644, mtimeMs: 1 }))
  await fc.assert(
    fc.asyncProperty(fc.array(file, { maxLength: 80, size: 'max' }), fc.nat(120), async (listed, bytesMax) => {
      const sizes = new Map(listed.map(({ name, bytes }) => [name, bytes]))
      const fitting = new Set<string>()
      let left = bytesMax
      for (const [name, bytes] of [...sizes].sort((one, other) => one[1] - other[1])) {
        left -= bytes
        if (left >= 0) fitting.add(name)
      }
      const stored = [...sizes].filter(([name]) => fitting.has(name) && name !== UNREADABLE)
      const { entries, files, filesBytes, isComplete } = await fitFiles(resultsOf(listed), bytesMax)
      expect([...files].map(({ name, bytes }) => [name, bytes])).toEqual(stored)
      expect(filesBytes).toBe(stored.reduce((sum, [, bytes]) => sum + bytes, 0))
      expect(isComplete).toBe(stored.length === sizes.size)
      expect([...entries]).toEqual(
        listed.map((entry) => {
          if (!fitting.has(entry.name)) return { ...entry, isOmitted: true }
          if (entry.name === UNREADABLE) return { ...entry, type: 'skipped', reason: 'gone', isError: true }
          return { ...entry, sha256: hash('sha256', Buffer.alloc(sizes.get(entry.name)!, entry.name)) }
        }),
      )
    }),
  )
})

test('a lack of descriptors fails the backup instead of marking a file as unreadable', async () => {
  const cause = Object.assign(new Error('too many open files'), { code: 'EMFILE' })
  const failure = new Error('the file cannot be read', { cause })
  const results = resultsOf([{ type: 'file', name: 'a', bytes: 1, mode: 0o644, mtimeMs: 1 }])
  results.read = () => {
    throw failure
  }
  await expect(fitFiles(results, 10)).rejects.toBe(failure)
})
