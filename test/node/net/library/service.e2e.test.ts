import { setTimeout as delay } from 'node:timers/promises'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { KEEP_ALIVE } from '@libp2p/interface'
import { expect, test } from 'vitest'
import type { WatchEvent } from '../../../../node/net/library/index.ts'
import { expectToFind, POLL, search, start, type Node } from './nodes.ts'

test('a restarted bootstrap node is found again, and is not complete until then', async () => {
  const privateKey = await generateKeyPair('Ed25519')
  const first = await start({}, { privateKey })
  const bootstrap = first.getMultiaddrs().map(String)
  const workers = [await start({ bootstrap }), await start({ bootstrap })]
  await expectToFind(first, 3)
  await first.stop()
  await expectToFind(workers[0]!, 2)

  let isOpen = false
  const again = await start(
    {},
    {
      privateKey,
      addresses: { listen: [bootstrap[0]!.split('/p2p/')[0]!] },
      connectionGater: { denyInboundConnection: () => !isOpen },
    },
  )
  expect(await search(again)).toEqual({ count: 1, complete: false })
  isOpen = true
  await expectToFind(await start({ bootstrap }), 4)
})

test('a watch follows a matching peer that changes its attributes, or restarts at once on another port', async () => {
  const watcher = await start()
  const bootstrap = watcher.getMultiaddrs()
  const privateKey = await generateKeyPair('Ed25519')
  let last: WatchEvent | undefined
  const watching = (async () => {
    for await (const event of watcher.services.resources.watch('Gpus >= 1')) if (event.type !== 'synced') last = event
  })()
  const expectMatch = (node: Node, Gpus: number): Promise<void> =>
    expect
      .poll(() => last?.type === 'match' && [last.attributes['Gpus'], String(last.multiaddrs[0]).split('/')[4]], POLL)
      .toEqual([Gpus, String(node.getMultiaddrs()[0]).split('/')[4]])

  const first = await start({ attributes: { Gpus: 1 }, bootstrap }, { privateKey })
  await expectMatch(first, 1)
  first.services.resources.update({ Gpus: 2 })
  await expectMatch(first, 2)
  await first.stop()
  await expectMatch(await start({ attributes: { Gpus: 2 }, bootstrap }, { privateKey }), 2)
  await watcher.stop()
  await watching
})

test('neither half of a partition calls its answers complete, and both do after it has healed', async () => {
  const nodes: Node[] = []
  let isSplit = false
  for (let index = 0; index < 4; index++) {
    const denyDialPeer = (peer: Node['peerId']): boolean =>
      isSplit && nodes.findIndex(({ peerId }) => peerId.equals(peer)) % 2 !== index % 2
    nodes.push(await start({ bootstrap: nodes[0]?.getMultiaddrs() ?? [] }, { connectionGater: { denyDialPeer } }))
  }
  for (const node of nodes) await expectToFind(node, 4)
  isSplit = true
  for (const node of nodes) for (const connection of node.getConnections()) connection.abort(new Error('split'))
  const hasNoticed = async (node: Node): Promise<boolean> => {
    expect((await search(node)).complete).toBe(false)
    return (await node.services.resources.sample()).length <= 1
  }
  for (const node of nodes.slice(0, 2)) while (!(await hasNoticed(node))) await delay(500)
  isSplit = false
  for (const node of nodes.slice(0, 2)) await expectToFind(node, 4)
})

test('reports a connection limit that is too low, and refuses a peer in place of a list', async () => {
  const messages: string[] = []
  const onError = ({ message }: Error): void => void messages.push(message)
  const node = await start({ onError }, { connectionManager: { maxConnections: 5 } })
  await expect.poll(() => messages.join()).toContain('maxConnections to at least 12')
  const except = node.peerId as never
  await expect(node.services.resources.find('true', { except }).next()).rejects.toThrow('except must be a list')
})

test("grows beyond the connection limit, and keeps the application's streams and keep-alive peers", async () => {
  const limits = { connectionManager: { maxConnections: 12, inboundConnectionThreshold: 1_000 } }
  const first = await start({}, limits)
  await first.handle('/chat/1', () => {})
  const nodes: Node[] = []
  const kept = []
  for (let index = 0; index < 15; index++) {
    const node = await start({}, limits)
    nodes.push(node)
    if (index === 1) await node.peerStore.merge(first.peerId, { tags: { [`${KEEP_ALIVE}-test`]: {} } })
    // The application dials, so these connections close only because the first node is nearly full.
    await expect.poll(() => node.dial(first.getMultiaddrs()), POLL).toBeDefined()
    if (index === 0) await node.dialProtocol(first.peerId, '/chat/1')
    if (index < 2) kept.push(...node.getConnections(first.peerId).slice(0, 1))
    await expect.poll(() => node.services.resources.sample(), POLL).not.toEqual([])
  }
  await expectToFind(nodes.at(-1)!, 16)
  await expect.poll(() => first.getConnections().length, POLL).toBeLessThan(9)
  expect(kept.map(({ status }) => status)).toEqual(['open', 'open'])
})

test('finds an attribute that appears, from an async callback with a bad value, on a node without a listener', async () => {
  let values = {}
  const errors: string[] = []
  const admit = (): Promise<boolean> => delay(200, true)
  const first = await start({ admit })
  const other = await start({ admit, bootstrap: first.getMultiaddrs() })
  await start(
    {
      bootstrap: first.getMultiaddrs(),
      dynamicAttributes: () => delay(100, values),
      onError: ({ code, data }) => code !== 'PEER_UNREACHABLE' && errors.push(`${code} ${String(data?.['name'])}`),
    },
    { addresses: { listen: [] } },
  )
  await expectToFind(other, 3)
  values = { Model: 'large', Broken: NaN, Gpus: 2 }
  await expectToFind(other, 1, 'Model == "large" && Gpus == 2')
  expect(errors).toEqual(['ATTRIBUTE_INVALID Broken'])
})

test('a search survives a reader that blocks the event loop for longer than any request may take', async () => {
  const first = await start()
  for (let index = 0; index < 2; index++) await start({ bootstrap: first.getMultiaddrs() })
  await expectToFind(first, 3)
  const found = []
  for await (const peer of first.services.resources.find('true', { timeoutMs: 120_000 })) {
    if (found.length === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 6_000)
    found.push(peer)
  }
  expect(found).toHaveLength(3)
})

test('advertises a link that follows eight bridges, and reports a host that does not fit', async () => {
  const errors: string[] = []
  const onError = ({ message }: Error): void => void errors.push(message)
  const advertised = async (hosts: string[]): Promise<string[]> => {
    const announce = hosts.map((host) => `/ip4/${host}/tcp/1`)
    const node = await start({ onError }, { addresses: { listen: ['/ip4/127.0.0.1/tcp/0'], announce } })
    const [own] = await Array.fromAsync(node.services.resources.find('true'))
    return own!.multiaddrs.map((address) => String(address).split('/')[2]!)
  }
  const bridges = Array.from({ length: 8 }, (_, index) => `172.${17 + index}.0.1`)
  expect(await advertised([...bridges, '192.168.77.2'])).toEqual(['192.168.77.2', ...bridges.slice(0, 7)])
  expect(errors).toEqual([])
  const links = Array.from({ length: 9 }, (_, index) => `10.${index}.0.2`)
  expect(await advertised(links)).toEqual(links.slice(0, 8))
  expect(errors).toEqual([expect.stringContaining('will not learn /ip4/10.8.0.2/tcp/1')])
})
