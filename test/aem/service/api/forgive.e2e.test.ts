import { expect, test } from 'vitest'
import { forgive } from '../../../../aem/commands/control/forgive.ts'
import { run } from '../../../../aem/commands/launch/run.ts'
import { NodeBlocklist, FAILED_JOBS_MAX } from '../../../../aem/protocol/placement/node-blocklist.ts'
import type { ApiRequest } from '../../../../aem/service/api/context.ts'
import { JobExplainer } from '../../../../aem/service/api/why.ts'
import type { Caller } from '../../../../overlay/contract/index.ts'
import { Grid, peerIdOf, statusOf, terminalAt } from '../grid.ts'

test('a failing node appears on the blocklist until `forgive` clears it', async () => {
  const node = await new Grid().add(0)
  const { context, progress, documents } = terminalAt({
    fetch: async (input, init) =>
      String(input).includes('/nodes/') ? Response.json({ id: node.id }) : node.fetch(input, init),
  })
  for (let count = 0; count < FAILED_JOBS_MAX; count++) await statusOf(run(context, ['exit 1'], {}))
  await forgive(context, [])
  expect(documents.at(-1)).toMatchObject({ nodes: [{ id: node.id, name: 'node-A' }] })
  await forgive(context, ['node-A', 'node-A'])
  expect(progress.slice(-2)).toEqual(['removed node-A from the blocklist', 'node-A was not on the blocklist'])
  expect(documents.at(-1)).toEqual({ nodes: [] })
})

test("after a failover, the submit node but no other peer can clear the leader's blocklist", async () => {
  const [origin, leader, bad] = [peerIdOf(0), peerIdOf(1), peerIdOf(2)]
  const by = (caller: Caller): ApiRequest => ({ caller, signal: new AbortController().signal }) as ApiRequest
  const [user, peer] = [by({ via: 'socket' }), by({ via: 'peer', peer: origin })]
  const ask = async (_leader: string, path: string, { method }: RequestInit): Promise<Response> =>
    Response.json(
      method === 'GET'
        ? await atLeader.avoided(peer, path.split('?member=')[1])
        : { wasAvoided: await atLeader.forgive(path.split('/')[2]!, peer) },
    )
  const at = (self: string, blocklist: NodeBlocklist): JobExplainer =>
    new JobExplainer({
      self,
      nodes: new Map(),
      runtime: { nowMs: 0 },
      logGroups: { replicasOf: () => [origin, leader, bad], ownLeader: async () => leader },
      controllers: { ask },
      agent: {
        leaderships: self === leader ? [{ origin }] : [],
        forgive: (node: string) => blocklist.clear(node),
        avoided: (member?: string) => blocklist.avoided(member),
      },
    } as never)
  const leaderBlocklist = new NodeBlocklist(() => 0)
  for (let job = 0; job < FAILED_JOBS_MAX; job++)
    leaderBlocklist.note(
      bad,
      { id: `${job}`.repeat(26), owner: 'bob', description: {} },
      { exit: { kind: 'exited', code: 1 }, ranMs: 0 },
    )
  const [atOrigin, atLeader] = [at(origin, new NodeBlocklist(() => 0)), at(leader, leaderBlocklist)]
  await expect(atLeader.forgive(bad, by({ via: 'peer', peer: bad }))).rejects.toMatchObject({ code: 'DENIED' })
  expect(await atOrigin.avoided(user, 'carol')).toEqual({ nodes: [] })
  expect(await atOrigin.avoided(user, 'bob')).toMatchObject({ nodes: [{ id: bad }] })
  expect(await atOrigin.forgive(bad, user)).toBe(true)
  expect(leaderBlocklist.avoided().size).toBe(0)
})
