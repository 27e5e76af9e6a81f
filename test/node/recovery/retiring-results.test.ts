import { expect, test } from 'vitest'
import { Retirement } from '../../../node/recovery/retirement.ts'
import { reportReplicas } from '../../../node/recovery/survey.ts'

test('a live machine is removed only once its results have moved', async () => {
  const [retiring, dryRuns] = [new Set<string>(), [] as boolean[]]
  const results = { pendingCount: 2, losses: [] as string[] }
  const moveResults = async ({ isDryRun }: { isDryRun: boolean }) => {
    dryRuns.push(isDryRun)
    return results
  }
  const nodes = new Map(['n1', 'n2'].map((id) => [id, { id, name: id }]))
  const view = { nodes, retiring, rebuilds: [], ownerRebuilds: [], standingOf: () => 'active', isRetired: () => false }
  const peerFetch =
    (node: string) =>
    async (_: string, { body }: { body: string }) =>
      Response.json(await reportReplicas(partsOf(node), JSON.parse(body)))
  const partsOf = (self: string): never =>
    ({
      vo: { roster: { view }, admin: { previewRevocation() {}, setRetiring: (id: string) => retiring.add(id) } },
      network: { self, peerFetch },
      nodes: { list: () => [], find: async () => ({ candidates: [{ attributes: {} }] }) },
      groups: {
        recovery: {
          retiring,
          obeyedOwnerOrders: [],
          reports: async () => [],
          unreplicated: () => [],
          dormantKinds: () => ['tally'],
        },
      },
      workload: () => ({ evacuation: { moveResults } }),
      membership: { revoke: async () => ({}) },
    }) as never
  const retirement = new Retirement(partsOf('n1'), 'n2', new Set())
  const advance = () => retirement.advance({ force: false })

  expect(await advance()).toMatchObject({
    state: 'retiring',
    warnings: [expect.stringContaining('replicas of tally that cannot move')],
  })
  expect(await advance()).toMatchObject({ state: 'retiring', moving: ['the results of finished units: 2'] })
  Object.assign(results, { pendingCount: 0, losses: ['no room'] })
  await expect(advance()).rejects.toMatchObject({ code: 'CONFLICT', data: { obstacles: ['no room'] } })
  // The last dry run makes the next attempt repeat the failed transfers.
  expect(dryRuns).toEqual([true, false, false, true])
  results.losses = []
  expect(await advance()).toMatchObject({ state: 'removed' })
})
