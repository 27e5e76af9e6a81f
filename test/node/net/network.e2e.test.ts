import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { afterEach, expect, test } from 'vitest'
import { TestGrid } from './grid.ts'

const grid = new TestGrid()
afterEach(() => grid.stop())

test('fails with PORT_TAKEN if the port is in use', async () => {
  const { network } = await grid.add()
  const port = /tcp\/(\d+)/.exec(network.addresses()[0]!)![1]!
  await expect(grid.add({ listen: [`/ip4/127.0.0.1/tcp/${port}`] })).rejects.toMatchObject({ code: 'PORT_TAKEN' })
})

test('fails with ADDRESS_UNAVAILABLE for an address that is not local', async () => {
  const adding = grid.add({ listen: ['/ip4/192.0.2.1/tcp/0'] })
  await expect(adding).rejects.toMatchObject({ code: 'ADDRESS_UNAVAILABLE' })
})

test('addresses include the peer id, and invalid ones are skipped', async () => {
  const { network } = await grid.add()
  for (const address of network.addresses()) expect(address).toMatch(new RegExp(`/p2p/${network.self}$`))
  const other = await grid.add()
  network.know(other.network.self, ['nonsense', '/ip4/1.2.3.4', ...other.network.addresses()])
  await network.connect(other.network.self)
})

test('a stopped network does not keep the process alive', async () => {
  const script = `
    import { TestGrid } from './test/node/net/grid.ts'
    const grid = new TestGrid()
    const [left, right] = await grid.addConnected(2)
    right.network.serveHttp((_request, response) => response.end('x'))
    await (await left.network.peerFetch(right.network.self)('http://x/')).text()
    await left.network.directory.announceUser('ada')
    left.network.events.subscribe('key', { near: right.network.self }, () => {})
    await grid.stop()
    await grid.stop()
    setTimeout(() => console.log(process.getActiveResourcesInfo().join(' ')), 1_500).unref()
  `
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module-typescript', '-e', script], {
    timeout: 120_000,
  })
  // The timer fires only if something else keeps the event loop alive, and then names it.
  expect(stdout.trim()).toBe('')
})
