import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { afterEach, expect, test, vi } from 'vitest'
import type { Network } from '../../../node/net/index.ts'
import { Driver } from '../../../node/net/messaging/index.ts'
import { trimWire } from '../../../node/net/trim.ts'
import { noteWire, Probe, questionWire } from '../../suite/env-probe.ts'
import { TestGrid, until } from './grid.ts'

const grid = new TestGrid()
afterEach(async () => {
  vi.restoreAllMocks()
  await grid.stop()
})

const CALL = { timeoutMs: 60_000 }

/** Adds a node that has the given neighbours, and runs no DHT lookups. */
async function add(options: Parameters<TestGrid['add']>[0] = {}, all: string[] = []): Promise<Network> {
  const { network } = await grid.add(options)
  network.useTopology({ list: () => [], hasSeveralCells: () => false, partners: () => ({ all, successors: [] }) })
  return network
}

const trimmedCount = (network: Network): number => network.metrics()['trimmed_connections'] ?? 0

test('delivers the messages and calls that are made while a connection closes, and reports no loss', async () => {
  const ends = [await add({ connections: { countMax: 0, idleMs: 0 } }), await add()] as const
  const probes = ends.map(() => new Probe())
  const notes = ends.map((end, at) => end.mount(noteWire, probes[at]!, () => {}))
  const calls = ends.map((end) => end.serve(questionWire, { answer: (_, { text }) => ({ text }) }))
  const onLost = vi.fn()
  for (const end of ends) end.onLost(onLost)
  const sent: string[][] = [[], []]
  const replies: Promise<unknown>[] = []
  const { hold } = Driver.prototype
  const holding = vi.spyOn(Driver.prototype, 'hold').mockImplementation(function (this: Driver, peer) {
    const release = hold.call(this, peer)
    for (const [at, env] of notes.entries()) {
      const text = String(sent[at]!.length)
      sent[at]!.push(text)
      env.send(ends[1 - at]!.self, { text })
    }
    replies.push(calls.find(({ self }) => self !== peer)!.call(peer, { text: 'a' }, CALL))
    return release
  })
  await ends[0].connect(ends[1].self)
  await until('the connection has closed three times', () => trimmedCount(ends[0]) >= 3)
  holding.mockRestore()
  await Promise.all(replies)
  await until('all messages have arrived', () => probes.every(({ texts }) => texts.length >= sent[0]!.length))
  expect(probes.map(({ texts }) => texts.toSorted())).toEqual(sent.map((texts) => texts.toSorted()))
  await until('it stays closed', () => ends.every((end) => end.connected().length === 0))
  expect(onLost).not.toHaveBeenCalled()
})

test('closes only the connections that both ends can spare', async () => {
  const hub = await add({ connections: { countMax: 0, idleMs: 0 } })
  const kept = {
    neighbour: await add({}, [hub.self]),
    unreachable: await add({ listen: [] }),
    released: await add(),
    calling: await add(),
    tunnelling: await add(),
    subscribed: await add(),
  }
  const answered = Promise.withResolvers<{ text: string }>()
  const [, calls] = [hub, kept.calling].map((one) => one.serve(questionWire, { answer: () => answered.promise }))
  const reply = calls!.call(hub.self, { text: 'a' }, CALL)
  hub.serveTunnels(async () => new PassThrough())
  const tunnel = await kept.tunnelling.openTunnel(hub.self, {}, new AbortController().signal)
  kept.released.unmount(trimWire.id)
  const unsubscribe = kept.subscribed.events.subscribe('key', { near: hub.self }, () => {})
  for (const one of Object.values(kept)) await one.connect(hub.self)
  for (const one of Object.values(kept)) if (one !== kept.unreachable) await one.checkReach()

  const idle = await add()
  await hub.connect(idle.self)
  await until('the idle connection is closed', () => !hub.isConnected(idle.self))
  expect(Object.entries(kept).flatMap(([name, { self }]) => (hub.isConnected(self) ? [] : name))).toEqual([])

  answered.resolve({ text: 'b' })
  expect(await reply).toEqual({ text: 'b' })
  await once(tunnel.end().resume(), 'close')
  unsubscribe()
  await until('the connections without work are closed', () => hub.connected().length === 3)
})
