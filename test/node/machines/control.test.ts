import { expect, test } from 'vitest'
import { encode } from '../../../node/codec/index.ts'
import { signStatement } from '../../../node/keys/index.ts'
import { MachineControl } from '../../../node/machines/index.ts'
import { loadVo, type Vo } from '../../../node/vo/index.ts'
import type { Plain } from '../../../overlay/index.ts'
import { grid, MINUTE_MS } from '../vo/grid.ts'

const PEER = { via: 'peer', peer: 'forwarder' } as const

/** Sets up Bea's machine, with real keys and a real roster, in a grid whose admin is Ada. */
async function setUp(answer = (): Response => Response.json(null)) {
  const at = await grid()
  const bea = await at.joined('Bea')
  const node = bea.at.nodeKey.id
  const drains: unknown[] = []
  const start = ({ trust }: Pick<Vo, 'trust'>): MachineControl =>
    new MachineControl({
      trust,
      roster: at.vo.roster,
      network: { self: node, peerFetch: () => async () => answer() },
      nodes: { get: () => ({ name: 'lab-1' }) },
      audit: { describe: () => {} },
      core: { drain: async (request: unknown) => drains.push(request) },
      self: { labels: () => ({}) },
      maintenance: { windows: () => [] },
      lending: { report: () => ({}) },
    } as never)
  const control = start(bea.vo)
  const sign = async (fields = {}, { by = bea.at, action = 'node.control', aheadMs = 0 } = {}): Promise<Uint8Array> => {
    const body = { node, incarnation: control.settings().incarnation, operation: 'drain', request: {}, ...fields }
    const signed = await signStatement(
      by.user,
      at.vo.fingerprint,
      { action, body },
      { wallMs: at.clock.wallMs + aheadMs },
    )
    return Uint8Array.from(encode(signed as unknown as Plain))
  }
  return { at, bea, node, drains, start, control, sign }
}

test("applies the owner's change once, even across a restart with the signer's clock ahead", async () => {
  const { bea, node, drains, start, control, sign } = await setUp()
  const signed = await sign({}, { aheadMs: MINUTE_MS })
  await control.handle('control', node, signed, PEER)
  await expect(control.handle('control', node, signed, PEER)).rejects.toThrow('already been used')
  const restarted = start((await loadVo(await bea.at.restarted()))!)
  await expect(restarted.handle('control', node, signed, PEER)).rejects.toThrow('has restarted')
  expect(drains).toEqual([{ reason: 'maintenance' }])
})

test('refuses an admin, a request for another machine or purpose, and an invalid change', async () => {
  const { at, node, drains, control, sign } = await setUp()
  for (const [signed, message] of [
    [await sign({}, { by: at.first }), 'only its owner'],
    [await sign({ node: at.first.nodeKey.id }), 'another machine'],
    [await sign({}, { action: 'node.inspect' }), 'not for "node.control"'],
    [await sign({ operation: 'shutdown' }), 'body.operation'],
    [await sign({ request: { forMs: -1 } }), 'body.request.forMs'],
  ] as const)
    await expect(control.handle('control', node, signed, PEER)).rejects.toThrow(message)
  const read = await sign({}, { by: at.first, action: 'node.inspect' })
  await expect(control.handle('inspect', node, read, PEER)).rejects.toThrow('only its owner')
  expect(drains).toEqual([])
})

test('refuses the owner in the roster once the daemon no longer runs as them', async () => {
  const { bea, node, start, sign } = await setUp()
  const loggedOut = start({ trust: { ...bea.vo.trust, user: undefined } })
  await expect(loggedOut.handle('control', node, await sign(), PEER)).rejects.toThrow('does not run as Bea')
})

test.each([
  ['{"error":{"code":"DENIED"}}', { code: 'DENIED' }],
  ['{"incarn', { code: 'PEER_UNREACHABLE', certain: false }],
])('forwards only for local callers, and reports the reply %s', async (reply, error) => {
  const { at, control, sign } = await setUp(() => new Response(reply))
  const node = at.first.nodeKey.id
  await expect(control.handle('control', node, await sign({ node }), { via: 'socket' })).rejects.toMatchObject(error)
  await expect(control.handle('control', node, await sign({ node }), PEER)).rejects.toThrow('another machine')
})
