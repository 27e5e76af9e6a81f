import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, describe, expect, test } from 'vitest'
import { EVENT_BYTES_MAX, TOPICS, topicOf } from '../../../../node/net/pubsub/topics.ts'
import { TestGrid, until } from '../grid.ts'

const grid = new TestGrid()
afterEach(() => grid.stop())

describe('events', () => {
  test("reach every subscriber with the publisher's id", async () => {
    const [first, second, third] = await grid.addConnected(3)
    const received: [string, unknown][] = []
    for (const { network } of [first!, third!])
      network.events.subscribe('job-1', { near: second!.network.self }, (from, event) => received.push([from, event]))
    await until('all', async () => {
      received.length = 0
      await second!.network.events.publish('job-1', { state: 'running', units: 3 })
      await sleep(100)
      return received.length === 2
    })
    for (const entry of received) expect(entry).toEqual([second!.network.self, { state: 'running', units: 3 }])
  })

  test("reach a late subscriber that knows only the publisher's id", async () => {
    const [hub, publisher] = await grid.addConnected(2)
    await publisher!.network.events.publish('job-2', 'nobody hears this')
    const late = await grid.add()
    const received: unknown[] = []
    late.network.events.subscribe('job-2', { near: publisher!.network.self }, (_, event) => received.push(event))
    await until('an event', async () => {
      await publisher!.network.events.publish('job-2', 'news')
      return received.length > 0
    })
    expect(new Set(received)).toEqual(new Set(['news']))
    expect(late.network.connected()).toContain(publisher!.network.self)
    expect(hub!.network.metrics()['events_delivered']).toBeUndefined()
  })

  test('reach a local subscriber on a node without peers', async () => {
    const { network } = await grid.add()
    const received: unknown[] = []
    network.events.subscribe('key', {}, (from, event) => received.push([from, event]))
    await network.events.publish('key', { count: 1 })
    await until('the event', () => received.length === 1)
    expect(received).toEqual([[network.self, { count: 1 }]])
  })

  test('are not delivered for another key on the same topic', async () => {
    const { network } = await grid.add()
    const other = Array.from({ length: 1_000 }, (_, index) => `key-${index}`).find(
      (key) => topicOf(key) === topicOf('key'),
    )!
    const received: unknown[] = []
    network.events.subscribe('key', {}, (_, event) => received.push(event))
    await network.events.publish(other, 'not for you')
    await network.events.publish('key', 'for you')
    await until('the event', () => received.length === 1)
    expect(received).toEqual(['for you'])
  })

  test('stop only for the listener that unsubscribed', async () => {
    const { network } = await grid.add()
    const received: string[] = []
    const listener = (): void => void received.push('x')
    const [stopFirst, stopSecond] = [
      network.events.subscribe('key', {}, listener),
      network.events.subscribe('key', {}, listener),
    ]
    stopFirst()
    stopFirst()
    await network.events.publish('key', 1)
    await sleep(20)
    expect(received.length).toBe(1)
    stopSecond()
    await network.events.publish('key', 1)
    await sleep(20)
    expect(received.length).toBe(1)
    expect(network.metrics()['event_subscriptions_count']).toBe(0)
  })

  test('are rejected above the size limit', async () => {
    const { network } = await grid.add()
    const event = 'x'.repeat(EVENT_BYTES_MAX)
    await expect(network.events.publish('key', event)).rejects.toMatchObject({ code: 'MESSAGE_TOO_LARGE' })
  })

  test('reach the other listeners if one throws', async () => {
    const { network, log } = await grid.add()
    const received: unknown[] = []
    network.events.subscribe('key', {}, () => {
      throw new Error('a mistake')
    })
    network.events.subscribe('key', {}, (_, event) => received.push(event))
    await network.events.publish('key', 1)
    await until('the event', () => received.length === 1)
    expect(log.lines.map(({ message }) => message)).toEqual(['event listener failed'])
  })
})

test('keys are spread over the topics', () => {
  const used = new Set(Array.from({ length: 2_000 }, (_, index) => topicOf(`job-${index}`)))
  expect(used).toEqual(new Set(TOPICS))
})
