import { expect, test } from 'vitest'
import { addRoguePeer, addProbe, deliver, NOTE_BYTES_MAX, noteWire, Probe } from './env-probe.ts'
import type { EnvHarness } from './env.ts'

/** Defines the contract tests for sending, receiving and emitting. */
export function messageContract(harness: () => EnvHarness): void {
  test("a message reaches only its recipient and carries the sender's id", async () => {
    const [ada, bob, eve] = [await addProbe(harness()), await addProbe(harness()), await addProbe(harness())]
    await deliver(harness(), ada.probe.env, bob, 'hello')
    expect(bob.probe.received[0]!.from).toBe(ada.id)
    expect(bob.probe.received[0]!.note).toEqual({ text: 'hello' })
    expect(eve.probe.received).toEqual([])
    expect(ada.probe.received).toEqual([])
  })

  test("a protocol is started once and knows its node's id", async () => {
    const ada = await addProbe(harness())
    expect(ada.probe.startedCount).toBe(1)
    expect(ada.probe.env.self).toBe(ada.id)
  })

  test('a handler can send a reply', async () => {
    const [ada, bob] = [await addProbe(harness()), await addProbe(harness())]
    bob.probe.onReceive = (note, from, env) => env.send(from, { text: `${note.text} too`, count: 7 })
    await deliver(harness(), ada.probe.env, bob, 'hello')
    await harness().until(() => ada.probe.received.length > 0)
    expect(ada.probe.received[0]).toMatchObject({ from: bob.id, note: { text: 'hello too', count: 7 } })
  })

  test('incoming messages are parsed, which drops unknown fields', async () => {
    const [bob, rogue] = [await addProbe(harness()), await addRoguePeer(harness())]
    await harness().advance(10)
    rogue.env.send(bob.id, { text: 'dressed', extra: true })
    await harness().until(() => bob.probe.received.length > 0)
    expect(bob.probe.received[0]!.note).toEqual({ text: 'dressed' })
  })

  test('malformed messages are dropped and later ones are delivered', async () => {
    const [bob, rogue] = [await addProbe(harness()), await addRoguePeer(harness())]
    for (const garbage of [null, 7, 'text', [], {}, { text: 7 }, { text: 'x', count: -1 }, new Uint8Array(9)])
      rogue.env.send(bob.id, garbage)
    rogue.env.send(bob.id, { text: 'proper' })
    await harness().until(() => bob.probe.received.length > 0)
    await harness().advance(100)
    expect(new Set(bob.probe.texts)).toEqual(new Set(['proper']))
  })

  test('oversized messages are dropped and later ones are delivered', async () => {
    const [ada, bob, rogue] = [await addProbe(harness()), await addProbe(harness()), await addRoguePeer(harness())]
    expect(() => ada.probe.env.send(bob.id, { text: 'x'.repeat(NOTE_BYTES_MAX) })).not.toThrow()
    rogue.env.send(bob.id, { text: 'x'.repeat(NOTE_BYTES_MAX) })
    await deliver(harness(), ada.probe.env, bob, 'short')
    rogue.env.send(bob.id, { text: 'also short' })
    await harness().until(() => bob.probe.texts.includes('also short'))
    expect(bob.probe.texts.filter((text) => text.startsWith('x'))).toEqual([])
  })

  test('a message for a protocol that the peer does not run is ignored', async () => {
    const ada = await addProbe(harness())
    const mute = await harness().addNode(() => {})
    const bob = await addProbe(harness())
    ada.probe.env.send(mute.id, { text: 'anybody there?' })
    await deliver(harness(), ada.probe.env, bob, 'hello')
    expect(ada.probe.received).toEqual([])
  })

  test("protocols on the same node do not receive each other's messages", async () => {
    const [left, right] = [new Probe(), new Probe()]
    const both = await harness().addNode((node) => {
      node.mount(noteWire, left, () => {})
      node.mount({ ...noteWire, id: '/roost/test-other-note/1' }, right, () => {})
    })
    const ada = await addProbe(harness())
    await deliver(harness(), ada.probe.env, { node: both, probe: left, id: both.id }, 'for the left')
    await harness().advance(50)
    expect(right.received).toEqual([])
  })

  test('sending to a dead or unknown peer has no effect', async () => {
    const [ada, bob, eve] = [await addProbe(harness()), await addProbe(harness()), await addProbe(harness())]
    await deliver(harness(), ada.probe.env, bob, 'before')
    await bob.node.crash()
    const heard = bob.probe.received.length
    ada.probe.env.send(bob.id, { text: 'after' })
    ada.probe.env.send(harness().unknownPeer(), { text: 'who are you' })
    await deliver(harness(), ada.probe.env, eve, 'still here')
    expect(bob.probe.received.length).toBe(heard)
  })

  test('sending to the local node fails an assertion', async () => {
    const ada = await addProbe(harness())
    expect(() => ada.probe.env.send(ada.id, { text: 'me' })).toThrow()
  })

  test('handlers are never re-entered', async () => {
    const [ada, bob] = [await addProbe(harness()), await addProbe(harness())]
    let budgetCount = 200
    for (const { probe } of [ada, bob])
      probe.onReceive = (_, from, env) => {
        if (budgetCount-- <= 0) return
        env.wakeAfter(0, 1)
        env.emit('heard')
        env.send(from, { text: 'again' })
      }
    await deliver(harness(), ada.probe.env, bob, 'go')
    await harness().until(() => budgetCount <= 0)
    await harness().advance(20)
    expect(ada.probe.reenteredCount + bob.probe.reenteredCount).toBe(0)
    expect(ada.probe.woken.length + bob.probe.woken.length).toBeGreaterThan(100)
  })

  test('events reach the host in order, after the handler that emitted them has returned', async () => {
    const ada = await addProbe(harness())
    let emittedInHandlerCount = 0
    ada.probe.onWake = (_, env) => {
      for (const event of ['first', 'second', 'third']) env.emit(event)
      emittedInHandlerCount = ada.probe.events.length
    }
    const busyAtEvent: boolean[] = []
    ada.probe.onEvent = () => busyAtEvent.push(ada.probe.busy)
    ada.probe.env.wakeAfter(1, 1)
    await harness().until(() => ada.probe.events.length === 3)
    expect(ada.probe.events).toEqual(['first', 'second', 'third'])
    expect(emittedInHandlerCount).toBe(0)
    expect(busyAtEvent).toEqual([false, false, false])
  })

  test('an event emitted during a call from the host is delivered after that call returns', async () => {
    const ada = await addProbe(harness())
    ada.probe.env.emit('first')
    ada.probe.env.emit('second')
    expect(ada.probe.events).toEqual([])
    await harness().until(() => ada.probe.events.length === 2)
    expect(ada.probe.events).toEqual(['first', 'second'])
  })
}
