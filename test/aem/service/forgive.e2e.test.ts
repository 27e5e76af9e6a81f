import { expect, test } from 'vitest'
import { forgive } from '../../../aem/commands/forgive.ts'
import { run } from '../../../aem/commands/run.ts'
import { BadNodes, FAILED_JOBS_MAX } from '../../../aem/protocol/placement/node-blocklist.ts'
import type { Asking } from '../../../aem/service/api/context.ts'
import { WhyNot } from '../../../aem/service/api/why.ts'
import type { Caller } from '../../../overlay/contract/index.ts'
import { Grid, peerIdOf, statusOf, terminalAt } from './grid.ts'

test('a node on which jobs fail is shown as avoided, until it is forgiven', async () => {
  const node = await new Grid().add(0)
  const { context, progress, documents } = terminalAt({
    fetch: async (input, init) =>
      String(input).includes('/nodes/') ? Response.json({ id: node.id }) : node.fetch(input, init),
  })
  for (let count = 0; count < FAILED_JOBS_MAX; count++) await statusOf(run(context, ['exit 1'], {}))
  await forgive(context, [])
  expect(documents.at(-1)).toMatchObject({ nodes: [{ id: node.id, name: 'node-A' }] })
  await forgive(context, ['node-A', 'node-A'])
  expect(progress.slice(-2)).toEqual(['node-A gets jobs again', 'node-A was not avoided'])
  expect(documents.at(-1)).toEqual({ nodes: [] })
})

test('after a takeover the home sees and clears whom the holder avoids, and no other node may', async () => {
  const [home, holder, bad] = [peerIdOf(0), peerIdOf(1), peerIdOf(2)]
  const by = (caller: Caller): Asking => ({ caller, signal: new AbortController().signal }) as Asking
  const [user, peer] = [by({ via: 'socket' }), by({ via: 'peer', peer: home })]
  const ask = async (_holder: string, path: string, { method }: RequestInit): Promise<Response> =>
    Response.json(
      method === 'GET'
        ? await atHolder.avoided(peer)
        : { wasAvoided: await atHolder.forgive(path.split('/')[2]!, peer) },
    )
  const at = (self: string, badNodes: BadNodes): WhyNot =>
    new WhyNot({
      self,
      nodes: new Map(),
      runtime: { nowMs: 0 },
      boards: { holdersOf: () => [home, holder, bad], ownHolder: async () => holder },
      controllers: { ask },
      service: {
        tenures: self === holder ? [{ home }] : [],
        forgive: (node: string) => badNodes.clear(node),
        get avoided() {
          return badNodes.avoided
        },
      },
    } as never)
  const judged = new BadNodes(() => 0)
  for (let job = 0; job < FAILED_JOBS_MAX; job++)
    judged.note(bad, `${job}`.repeat(26), { exit: { kind: 'exited', code: 1 }, ranMs: 0 })
  const [atHome, atHolder] = [at(home, new BadNodes(() => 0)), at(holder, judged)]
  await expect(atHolder.forgive(bad, by({ via: 'peer', peer: bad }))).rejects.toMatchObject({ code: 'DENIED' })
  expect(await atHome.avoided(user)).toMatchObject({ nodes: [{ id: bad }] })
  expect(await atHome.forgive(bad, user)).toBe(true)
  expect(judged.avoided.size).toBe(0)
})
