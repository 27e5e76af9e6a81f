import { expect, test } from 'vitest'
import { resourceDiscovery, type SearchSummary } from '../../../../node/net/library/index.ts'
import { expectToFind, POLL, search, start, type Node } from './nodes.ts'

const LIMITS = { connectionManager: { inboundConnectionThreshold: 1_000 }, connectionMonitor: { enabled: false } }

test('a client searches and watches, is found by nobody, outlives its gateway and closes idle connections', async () => {
  const first = await start()
  const bootstrap = first.getMultiaddrs()
  const small = await start({ attributes: { Gpus: 1 }, bootstrap })
  const large = await start({ attributes: { Gpus: 8 }, bootstrap })
  await expectToFind(first, 3)
  const client = await start({ clientMode: true, bootstrap }, { addresses: { listen: [] } })
  const { resources } = client.services
  expect(await search(client)).toEqual({ count: 3, complete: true })
  expect(await search(client, 'Gpsu > 0')).toEqual({ count: 0, complete: false })
  const [best] = await Array.fromAsync(resources.find('Gpus > 0', { rank: 'Gpus', count: 1 }))
  expect(best!.id).toEqual(large.peerId)
  expect(await resources.members()).toHaveLength(3)
  expect(await resources.sample(2)).toHaveLength(2)
  expect(await search(first)).toEqual({ count: 3, complete: true })
  expect(await first.services.resources.members()).toHaveLength(3)

  const events = resources.watch('Gpus == 4')
  expect((await events.next()).value).toEqual({ type: 'synced', isComplete: true })
  await first.stop()
  small.services.resources.update({ Gpus: 4 })
  expect((await events.next()).value).toMatchObject({ type: 'match', id: small.peerId })
  await events.return()
  await expect.poll(() => client.getConnections(), POLL).toEqual([])
  await expectToFind(client, 2)

  expect(() => resources.update({ Gpus: 1 })).toThrow('advertises nothing')
  expect(() => resourceDiscovery({ clientMode: true, attributes: { Gpus: 1 } })).toThrow('advertises nothing')
})

test('an answer is not complete without a member that cannot be asked, unless that member is refused', async () => {
  const first = await start()
  const bootstrap = first.getMultiaddrs()
  await start({ bootstrap })
  const deaf = await start({ bootstrap, onError: () => {} }, { addresses: { listen: [] } })
  await expectToFind(first, 3)
  const picky = await start({ clientMode: true, bootstrap, admit: (peer) => !peer.equals(deaf.peerId) })
  await expectToFind(picky, 2)
  const client = await start({ clientMode: true, bootstrap })
  expect(await search(client)).toEqual({ count: 2, complete: false })
  for await (const event of client.services.resources.watch('true')) {
    if (event.type !== 'synced') continue
    expect(event.isComplete).toBe(false)
    break
  }
})

test('a client as a peer discovery announces the members', async () => {
  const first = await start()
  const bootstrap = first.getMultiaddrs()
  const other = await start({ bootstrap })
  await expectToFind(first, 2)
  const peerDiscovery = [resourceDiscovery({ bootstrap, clientMode: true })]
  const { peerStore } = await start({ protocolPrefix: 'other' }, { peerDiscovery })
  await expect.poll(() => peerStore.has(other.peerId), POLL).toBe(true)
})

test('a client that joins by dialing finds the members of several cells', async () => {
  const nodes: Node[] = []
  for (let index = 0; index < 10; index++) {
    const bootstrap = nodes[0]?.getMultiaddrs() ?? []
    nodes.push(await start({ cellSize: 8, attributes: { Gpus: index % 2 }, bootstrap }, LIMITS))
  }
  const client = await start({ clientMode: true })
  await expect(search(client, 'true', 200)).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' })
  await client.dial(nodes[5]!.getMultiaddrs())
  const summarize = async (): Promise<unknown> => {
    let summary: SearchSummary | undefined
    await Array.fromAsync(client.services.resources.find('Gpus == 1', { onEnd: (end) => void (summary = end) }))
    return { ...summary, isSplit: summary!.cellCount > 1 }
  }
  await expect.poll(summarize, POLL).toMatchObject({ confirmedCount: 5, complete: true, isSplit: true })
  expect(await Array.fromAsync(client.services.resources.find('true', { count: 3 }))).toHaveLength(3)
  await expect.poll(() => nodes[0]!.services.resources.members(), POLL).toHaveLength(10)
})
