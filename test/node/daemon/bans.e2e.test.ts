import type { Connection, Libp2p } from '@libp2p/interface'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { encode } from '../../../node/codec/index.ts'
import { DaemonClient } from '../../support/daemon.ts'
import { makeInsider } from '../../support/insider.ts'
import { Machine, until } from '../../support/machine.ts'
import { frame } from '../net/outsider.ts'

/** Two daemons and a third member that sends garbage to one of them. */

const machines = [new Machine(), new Machine()] as const
const [first, second] = machines.map((machine) => new DaemonClient(machine)) as [DaemonClient, DaemonClient]
let insider: Libp2p
let connect: () => Promise<Connection>

beforeAll(async () => {
  await machines[0].up('--name', 'one')
  const { ticket } = await machines[0].json('invite')
  await machines[1].up('--name', 'two', '--join', ticket)
  ;({ insider, connect } = await makeInsider(machines[0], (await first.status()).addresses[0]))
})
afterAll(async () => {
  await insider?.stop()
  await Promise.all(machines.map((machine) => machine.end()))
})

test('a peer that sends garbage is banned and reported by doctor, and the grid keeps working', async () => {
  for (const machine of machines) await machine.untilAlive(2)
  const connection = await connect()
  const stream = await connection.newStream('/roost/grid/1')
  for (let count = 0; count < 100 && stream.status === 'open'; count++)
    stream.send(frame(encode(['/roost/membership/1', 0, 0, Uint8Array.of(0xff, count)])))
  await until('the peer is banned', () => Promise.resolve(connection.status !== 'open'))
  await expect(connect()).rejects.toThrow('is banned for')

  expect(await first.metric('roost_net_cut_off_peers_count')).toBe(1)
  expect(await first.metric('roost_net_refused_membership_unreadable_messages')).toBeGreaterThan(10)
  const { checks } = (await first.ask('/doctor')).body
  const reported = checks.filter(({ name }: { name: string }) => name === `peer ${insider.peerId.toString()}`)
  expect(reported).toMatchObject([{ state: 'warning', detail: expect.stringContaining('membership unreadable') }])

  expect(await second.metric('roost_net_cut_off_peers_count')).toBe(0)
  for (const machine of machines) {
    const { nodes } = await machine.json('find', 'Cores >= 1', '-n', '2')
    expect(nodes.map(({ name }: { name: string }) => name).sort()).toEqual(['one', 'two'])
  }
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

test('a peer that keeps replaying a well-formed reply is banned', async () => {
  const made = await makeInsider(machines[0], (await first.status()).addresses[0])
  onTestFinished(async () => made.insider.stop())
  const connection = await made.connect()
  const stream = await connection.newStream('/roost/grid/1')
  const reply = encode({ type: 'shuffle-reply', round: 1, descriptors: [], marks: [] })
  const replayed = frame(encode(['/roost/sampling/1', 0, 0, reply]))
  await until('the peer is banned', async () => {
    for (let count = 0; count < 200 && stream.status === 'open'; count++) stream.send(replayed)
    return connection.status !== 'open'
  })
  expect(await first.metric('roost_net_refused_sampling_unasked_messages')).toBeGreaterThan(100)
  const { checks } = (await first.ask('/doctor')).body
  const reported = checks.filter(({ name }: { name: string }) => name === `peer ${made.insider.peerId.toString()}`)
  expect(reported).toMatchObject([{ detail: expect.stringContaining('sampling unasked') }])
})
