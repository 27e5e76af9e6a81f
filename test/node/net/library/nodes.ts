import { setTimeout as delay } from 'node:timers/promises'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p, type Libp2pOptions } from 'libp2p'
import { expect, onTestFinished } from 'vitest'
import { resourceDiscovery, type ResourceDiscoveryInit } from '../../../../node/net/library/index.ts'

export const POLL = { timeout: 180_000, interval: 500 }

export async function start(init: ResourceDiscoveryInit = {}, options: Omit<Libp2pOptions, 'services'> = {}) {
  const node = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    ...options,
    services: { resources: resourceDiscovery(init) },
  })
  onTestFinished(async () => node.stop())
  return node
}
export type Node = Awaited<ReturnType<typeof start>>

export async function search(
  node: Node,
  where = 'true',
  timeoutMs = 10_000,
): Promise<{ count: number; complete: boolean }> {
  const result = { count: 0, complete: false }
  const onEnd = async ({ complete }: { complete: boolean }): Promise<void> => {
    await delay(1)
    result.complete = complete
  }
  for await (const _peer of node.services.resources.find(where, { onEnd, timeoutMs })) result.count++
  return result
}

export function expectToFind(node: Node, count: number, where?: string): Promise<void> {
  return expect.poll(() => search(node, where), POLL).toEqual({ count, complete: true })
}
