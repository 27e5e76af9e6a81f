import { expect, test } from 'vitest'
import { readDescription, type JobView } from '../../../../aem/protocol/index.ts'
import { FolderLocality } from '../../../../aem/protocol/placement/folder-locality.ts'

function jobOn(node: string, owner: string, directory: string): { view: JobView } {
  const stage = { directory, snapshot: { sha256: '0'.repeat(64), files: 1, bytes: 7 } }
  return {
    view: { owner, units: [{ node }], description: readDescription({ run: 'true', stage }) } as unknown as JobView,
  }
}

test("prefers the nodes that ran the same user's earlier jobs from the same directory", () => {
  const locality = new FolderLocality()
  for (const job of [jobOn('a', 'u', '/p'), jobOn('b', 'u', '/p'), jobOn('c', 'v', '/p'), jobOn('d', 'u', '/q')])
    locality.of(job)
  expect(Object.fromEntries(locality.of(jobOn('e', 'u', '/p')))).toEqual({ a: 7, b: 7 })
})
