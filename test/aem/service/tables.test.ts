import { expect, test } from 'vitest'
import { jobTables, type TableSources } from '../../../aem/service/tables.ts'
import type { Host, Table } from '../../../overlay/contract/index.ts'

const host = {
  self: 'here',
  nodes: { get: () => undefined, list: () => [] },
  trust: { isNodeRemoved: (id: string) => id.startsWith('removed') },
} as unknown as Host

test.each([
  [['removed', 'removed-too', 'here'], []],
  [['removed', 'down', 'here'], ['removed']],
  [['here', 'removed', 'removed-too'], ['here']],
])('a leaderless job log on %j is reported as missing for %j', async (replicas, expected) => {
  const [jobs] = jobTables({
    host,
    agent: { views: () => [] },
    archive: { logs: () => [] },
    logGroups: { waitForTakeover() {}, statuses: () => [{ home: replicas[0], replicas, isControlled: false }] },
  } as unknown as TableSources) as [Table]
  const missing: string[] = []
  await Array.fromAsync(jobs.rows({ bounds: new Map(), report: ({ id }) => missing.push(id) }))
  expect(missing).toEqual(expected)
})
