import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { parseTicket } from '../../../overlay/index.ts'
import { Machine, until } from '../../support/machine.ts'

/** A machine behind a loopback port that forwards to its daemon, as a router would. */
async function forwardedMachine(name: string): Promise<{ machine: Machine; port: number; forwardedCount(): number }> {
  const machine = new Machine({ ROOST_NAME: name })
  let forwardedCount = 0
  const listenPort = async (): Promise<number> => Number((await machine.ask('/status')).addresses.at(-1).split('/')[4])
  const server = createServer((socket) => {
    forwardedCount++
    socket.on('error', () => socket.destroy())
    listenPort().then(
      (port) => pipeline(socket, connect(port, '127.0.0.1'), socket, () => socket.destroy()),
      () => socket.destroy(),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(async () => {
    server.close()
    await machine.run('down')
    await machine.end()
  })
  return { machine, port: (server.address() as AddressInfo).port, forwardedCount: () => forwardedCount }
}

test.each([
  ['127.0.0.1', '/ip4/127.0.0.1'],
  ['localhost', '/dns/localhost'],
])('a machine joins through a forwarded port announced as %s', async (host, prefix) => {
  const [first, second] = [await forwardedMachine('n1'), await forwardedMachine('n2')]
  await first.machine.up('--announce', `${host}:${first.port}`)
  const { id } = await first.machine.ask('/status')
  const { ticket } = await first.machine.json('invite')
  expect(parseTicket(ticket).addresses[0]).toBe(`${prefix}/tcp/${first.port}/p2p/${id}`)

  const joined = await second.machine.json('join', ticket, '--announce', `${host}:${second.port}`)
  for (const { machine } of [first, second])
    await until('both nodes are alive', async () => (await machine.ask('/status')).nodes.alive === 2)
  // One connection redeems the ticket, and another is the member's.
  expect(first.forwardedCount()).toBeGreaterThanOrEqual(2)
  expect((await second.machine.ask('/nodes/n1')).addresses[0]).toBe(`${prefix}/tcp/${first.port}/p2p/${id}`)
  expect((await first.machine.ask('/nodes/n2')).addresses[0]).toBe(`${prefix}/tcp/${second.port}/p2p/${joined.id}`)

  await until('the first node dials back on the announced port', async () => {
    const { witnesses } = await second.machine.ask('/net/check', {})
    return second.forwardedCount() > 0 && witnesses.some(({ answer }: { answer: string }) => answer === 'reached')
  })
})
