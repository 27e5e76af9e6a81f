import { expect, test } from 'vitest'
import { confirmHosts, formatReadBy } from '../../../../xfs/protocol/data/catalog-replicas.ts'
import { CatalogFixture } from '../catalog/catalog-fixture.ts'

const STORE = { Dynamic: ['FreeStore'] }

test.each([
  ['0.1', STORE, false],
  ['0.2', { ...STORE, CatalogFormat: 3 }, false],
  ['0.3 before its plugin starts', { RoostVersion: '0.1.0' }, true],
  ['an unknown release before its plugin starts', {}, true],
])('a volume of format 5 with a replica on %s', (_, attributes, isWritable) => {
  const formats: (number | undefined)[] = [5]
  const fixture = new CatalogFixture({ host: { replicaFormats: () => formats } })
  fixture.execute({ type: 'upgrade', format: 5 })
  formats.push(formatReadBy({ attributes } as never))
  const change = () => fixture.execute({ type: 'set-policy', trashMs: 1 })
  if (isWritable) expect(change()).toEqual({ type: 'done' })
  else expect(change).toThrow(expect.objectContaining({ code: 'CATALOG_OUTDATED' }))
})

test('a new catalog waits for a plugin that is starting, and leaves out one that has failed', async () => {
  const runtime = { nowMs: 0 }
  const get = (id: string) => ({
    attributes: { RoostVersion: '0.4.0', ...(id === 'starting' && runtime.nowMs > 1_000 && STORE) },
  })
  const host = { runtime, nodes: { get }, sleep: async (ms: number) => void (runtime.nowMs += ms) }
  expect(await confirmHosts(host as never, ['failed', 'starting'])).toEqual(['starting'])
})
