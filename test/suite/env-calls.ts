import { expect, test } from 'vitest'
import type { CallEnv, PeerId } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import {
  addProbe,
  deliver,
  uncheckedQuestionWire,
  NOTE_BYTES_MAX,
  questionWire,
  type Answer,
  type Question,
} from './env-probe.ts'
import type { EnvHarness, RunningNode } from './env.ts'

type Asking = CallEnv<Question, Answer>

const LONG_TIMEOUT = { timeoutMs: 5_000 }

/** Defines the contract tests for RPC: calling, serving and sleeping. */
export function callContract(harness: () => EnvHarness): void {
  test("the server replies to a request and sees the caller's id", async () => {
    const asked: PeerId[] = []
    const server = await addServer(harness(), (from, { text }) => {
      asked.push(from)
      return { text: `re: ${text}` }
    })
    const client = await addClient(harness())
    expect(await settled(harness(), client.env.call(server.id, { text: 'why' }, LONG_TIMEOUT))).toEqual({
      text: 're: why',
    })
    expect(asked.length).toBeGreaterThan(0)
    for (const from of asked) expect(from).toBe(client.node.id)
  })

  test('a handler can sleep before it replies', async () => {
    const server = await addServer(harness(), async (_, { text }, env) => {
      await env.sleep(50)
      return { text: `late ${text}` }
    })
    const client = await addClient(harness())
    const startedMs = client.env.nowMs
    expect(await settled(harness(), client.env.call(server.id, { text: 'x' }, LONG_TIMEOUT))).toEqual({
      text: 'late x',
    })
    expect(client.env.nowMs - startedMs).toBeGreaterThanOrEqual(50)
  })

  test('a sleep can be woken early', async () => {
    const { env } = await addClient(harness())
    const startedMs = env.nowMs
    await settled(harness(), env.sleep(3_600_000, env.sleep(50)))
    expect(env.nowMs - startedMs).toBeGreaterThanOrEqual(50)
    expect(env.nowMs - startedMs).toBeLessThan(3_600_000)
  })

  test('concurrent calls each get their own reply, in any order', async () => {
    const server = await addServer(harness(), async (_, { text }, env) => {
      await env.sleep(10 * (9 - Number(text)))
      return { text }
    })
    const client = await addClient(harness())
    const order: string[] = []
    const calls = Array.from({ length: 10 }, async (_, index) => {
      const reply = await client.env.call(server.id, { text: String(index) }, LONG_TIMEOUT)
      order.push(reply.text)
      return reply.text
    })
    expect(await settled(harness(), Promise.all(calls))).toEqual(calls.map((_, index) => String(index)))
    expect(order[0]).not.toBe('0')
  })

  test('a remote error keeps its code, message, certainty and data', async () => {
    const server = await addServer(harness(), () => {
      throw new RoostError('JOB_NOT_FOUND', 'no job 7 here', { data: { job: '7', tried: 3 }, certain: false })
    })
    const client = await addClient(harness())
    expect(await failure(harness(), client.env.call(server.id, { text: 'x' }, LONG_TIMEOUT))).toMatchObject({
      code: 'JOB_NOT_FOUND',
      message: 'no job 7 here',
      certain: false,
      data: { job: '7', tried: 3 },
    })
  })

  test('a bug in a handler is reported as INTERNAL, and the server keeps running', async () => {
    const server = await addServer(harness(), async (_, { text }) => {
      if (text === 'bad') throw new TypeError('undefined is not a function')
      return { text }
    })
    const client = await addClient(harness())
    const failed = await failure(harness(), client.env.call(server.id, { text: 'bad' }, LONG_TIMEOUT))
    expect(failed).toMatchObject({ code: 'INTERNAL', certain: false })
    expect(await settled(harness(), client.env.call(server.id, { text: 'good' }, LONG_TIMEOUT))).toEqual({
      text: 'good',
    })
  })

  test('calling an unknown peer fails with a certain PEER_UNREACHABLE', async () => {
    const client = await addClient(harness())
    const failed = await failure(harness(), client.env.call(harness().unknownPeer(), { text: 'x' }, LONG_TIMEOUT))
    expect(failed).toMatchObject({ code: 'PEER_UNREACHABLE', certain: true })
  })

  test('calling a crashed peer fails with PEER_UNREACHABLE', async () => {
    const server = await addServer(harness(), (_, { text }) => ({ text }))
    const client = await addClient(harness())
    await settled(harness(), client.env.call(server.id, { text: 'x' }, LONG_TIMEOUT))
    await server.node.crash()
    await harness().advance(500)
    const failed = await failure(harness(), client.env.call(server.id, { text: 'x' }, LONG_TIMEOUT))
    expect(failed).toMatchObject({ code: 'PEER_UNREACHABLE', certain: true })
  })

  test('an unanswered call fails with an uncertain CALL_TIMEOUT, never early', async () => {
    const server = await addServer(harness(), (_, { text }) =>
      text === 'ready' ? { text } : new Promise<Answer>(() => {}),
    )
    const client = await addClient(harness())
    // Connect first, because a timeout while dialling gives a different error.
    await settled(harness(), client.env.call(server.id, { text: 'ready' }, LONG_TIMEOUT))
    const startedMs = client.env.nowMs
    const failed = await failure(harness(), client.env.call(server.id, { text: 'x' }, { timeoutMs: 200 }))
    expect(failed).toMatchObject({ code: 'CALL_TIMEOUT', certain: false })
    expect(client.env.nowMs - startedMs).toBeGreaterThanOrEqual(200)
  })

  test('a reply after the timeout is ignored', async () => {
    const server = await addServer(harness(), async (_, { text }, env) => {
      if (text === 'slow') await env.sleep(300)
      return { text }
    })
    const client = await addClient(harness())
    await failure(harness(), client.env.call(server.id, { text: 'slow' }, { timeoutMs: 100 }))
    await harness().advance(400)
    expect(await settled(harness(), client.env.call(server.id, { text: 'quick' }, LONG_TIMEOUT))).toEqual({
      text: 'quick',
    })
  })

  test('the outcome is uncertain if the server crashes while handling the request', async () => {
    let asked = false
    const server = await addServer(harness(), () => {
      asked = true
      return new Promise<Answer>(() => {})
    })
    const client = await addClient(harness())
    const call = watch(client.env.call(server.id, { text: 'x' }, LONG_TIMEOUT))
    await harness().until(() => asked)
    await server.node.crash()
    const failed = await failure(harness(), call)
    expect(['CONNECTION_LOST', 'CALL_TIMEOUT']).toContain(failed.code)
    expect(failed.certain).toBe(false)
  })

  test('aborting a call fails it immediately with an uncertain CANCELLED, and its reply is ignored', async () => {
    let asked = false
    const server = await addServer(harness(), async (_, { text }, env) => {
      asked = true
      await env.sleep(100)
      return { text }
    })
    const client = await addClient(harness())
    const controller = new AbortController()
    const call = watch(client.env.call(server.id, { text: 'x' }, { timeoutMs: 60_000, signal: controller.signal }))
    await harness().until(() => asked)
    controller.abort()
    expect(await failure(harness(), call)).toMatchObject({ code: 'CANCELLED', certain: false })
    await harness().advance(200)
    expect(await settled(harness(), client.env.call(server.id, { text: 'y' }, LONG_TIMEOUT))).toEqual({ text: 'y' })
  })

  test('a call with an already aborted signal fails with CANCELLED', async () => {
    const server = await addServer(harness(), (_, { text }) => ({ text }))
    const client = await addClient(harness())
    const call = client.env.call(server.id, { text: 'x' }, { timeoutMs: 60_000, signal: AbortSignal.abort() })
    expect(await failure(harness(), call)).toMatchObject({ code: 'CANCELLED' })
  })

  test('calling a protocol that the peer does not serve fails with PROTOCOL_UNKNOWN', async () => {
    const mute = await harness().addNode(() => {})
    const client = await addClient(harness())
    expect(await failure(harness(), client.env.call(mute.id, { text: 'x' }, LONG_TIMEOUT))).toMatchObject({
      code: 'PROTOCOL_UNKNOWN',
      certain: true,
    })
  })

  test('an oversized request fails with a certain MESSAGE_TOO_LARGE without affecting other calls', async () => {
    const server = await addServer(harness(), async (_, { text }, env) => {
      await env.sleep(50)
      return { text }
    })
    const client = await addClient(harness())
    const open = watch(client.env.call(server.id, { text: 'open' }, LONG_TIMEOUT))
    const failed = await failure(
      harness(),
      client.env.call(server.id, { text: 'x'.repeat(NOTE_BYTES_MAX) }, { timeoutMs: 60_000 }),
    )
    expect(failed).toMatchObject({ code: 'MESSAGE_TOO_LARGE', certain: true })
    expect(await settled(harness(), open)).toEqual({ text: 'open' })
  })

  test('the server rejects an oversized request without affecting other calls', async () => {
    const texts: string[] = []
    const server = await addServer(harness(), (_, { text }) => {
      texts.push(text)
      return { text }
    })
    const rogue = await addRogueClient(harness())
    const request = { text: 'x'.repeat(NOTE_BYTES_MAX + 1) }
    await failure(harness(), rogue.env.call(server.id, request, { timeoutMs: 500 }))
    expect(await settled(harness(), rogue.env.call(server.id, { text: 'short' }, LONG_TIMEOUT))).toEqual({
      text: 'short',
    })
    expect(new Set(texts)).toEqual(new Set(['short']))
  })

  test('an oversized reply fails the call with MESSAGE_TOO_LARGE', async () => {
    const server = await addServer(harness(), (_, { text }) => ({ text: text === 'long' ? 'x'.repeat(9_999) : text }))
    const client = await addClient(harness())
    const failed = await failure(harness(), client.env.call(server.id, { text: 'long' }, LONG_TIMEOUT))
    expect(failed.code).toBe('MESSAGE_TOO_LARGE')
    expect(await settled(harness(), client.env.call(server.id, { text: 'short' }, LONG_TIMEOUT))).toEqual({
      text: 'short',
    })
  })

  test('a malformed request is rejected before it reaches the service', async () => {
    let askedCount = 0
    const server = await addServer(harness(), (_, { text }) => {
      askedCount++
      return { text }
    })
    const rogue = await addRogueClient(harness())
    for (const garbage of [null, 7, [], { text: 7 }, new Uint8Array(3)]) {
      const failed = await failure(harness(), rogue.env.call(server.id, garbage, LONG_TIMEOUT))
      expect(failed.code).toBe('MESSAGE_MALFORMED')
    }
    expect(askedCount).toBe(0)
  })

  test('a malformed reply fails the call with MESSAGE_MALFORMED', async () => {
    const rogue = await harness().addNode((node) => {
      node.serve(uncheckedQuestionWire, { answer: () => ({ words: 'none of yours' }) })
    })
    const client = await addClient(harness())
    const failed = await failure(harness(), client.env.call(rogue.id, { text: 'x' }, LONG_TIMEOUT))
    expect(failed.code).toBe('MESSAGE_MALFORMED')
  })

  test('sleep never resolves early', async () => {
    const client = await addClient(harness())
    const startedMs = client.env.nowMs
    await settled(harness(), client.env.sleep(80))
    expect(client.env.nowMs - startedMs).toBeGreaterThanOrEqual(80)
  })

  test('stopping a node cancels its sleeps and calls, but not those of other nodes', async () => {
    const server = await addServer(harness(), async (_, { text }, env) => {
      await env.sleep(150)
      return { text }
    })
    const [leaving, staying] = [await addClient(harness()), await addClient(harness())]
    const sleep = watch(leaving.env.sleep(60_000))
    const call = watch(leaving.env.call(server.id, { text: 'mine' }, LONG_TIMEOUT))
    const other = watch(staying.env.call(server.id, { text: 'theirs' }, LONG_TIMEOUT))
    await leaving.node.stop()
    expect((await failure(harness(), sleep)).code).toBe('CANCELLED')
    expect(await failure(harness(), call)).toMatchObject({ code: 'CANCELLED', certain: false })
    expect(await settled(harness(), other)).toEqual({ text: 'theirs' })
  })

  test('a stopped node cannot call or sleep', async () => {
    const server = await addServer(harness(), (_, { text }) => ({ text }))
    const client = await addClient(harness())
    await client.node.stop()
    expect((await failure(harness(), client.env.call(server.id, { text: 'x' }, LONG_TIMEOUT))).code).toBe('CANCELLED')
    expect((await failure(harness(), client.env.sleep(10))).code).toBe('CANCELLED')
  })

  test('one node can use both RPC and one-way messages', async () => {
    const ada = await addProbe(harness())
    let env: Asking | undefined
    const both = await addProbe(harness(), (node) => {
      env = node.serve(questionWire, { answer: (_, { text }) => ({ text }) })
    })
    const client = await addClient(harness())
    expect(await settled(harness(), client.env.call(both.id, { text: 'x' }, LONG_TIMEOUT))).toEqual({ text: 'x' })
    await deliver(harness(), ada.probe.env, both, 'hello')
    expect(env!.self).toBe(both.id)
  })
}

interface RunningClient<Request, Reply> {
  readonly node: RunningNode
  readonly env: CallEnv<Request, Reply>
}

async function addServer(
  harness: EnvHarness,
  answer: (from: PeerId, request: Question, env: Asking) => Answer | Promise<Answer>,
): Promise<{ node: RunningNode; id: PeerId }> {
  const node = await harness.addNode((mounting) => {
    const env: Asking = mounting.serve(questionWire, { answer: (from, request) => answer(from, request, env) })
  })
  return { node, id: node.id }
}

async function addClient(harness: EnvHarness): Promise<RunningClient<Question, Answer>> {
  let env: Asking | undefined
  const node = await harness.addNode((mounting) => {
    env = mounting.serve(questionWire, { answer: (_, { text }) => ({ text }) })
  })
  return { node, env: env! }
}

async function addRogueClient(harness: EnvHarness): Promise<RunningClient<unknown, unknown>> {
  let env: CallEnv<unknown, unknown> | undefined
  const node = await harness.addNode((mounting) => {
    env = mounting.serve(uncheckedQuestionWire, { answer: (_, request) => request })
  })
  return { node, env: env! }
}

/** The outcome of a promise, or undefined while it is pending. */
interface Watched<Value> {
  outcome: { readonly value: Value } | { readonly thrown: unknown } | undefined
}

function watch<Value>(promise: Promise<Value>): Watched<Value> {
  const watched: Watched<Value> = { outcome: undefined }
  promise.then(
    (value) => (watched.outcome = { value }),
    (thrown: unknown) => (watched.outcome = { thrown }),
  )
  return watched
}

/** Advances time until the promise settles, and returns its value. */
async function settled<Value>(harness: EnvHarness, promise: Promise<Value> | Watched<Value>): Promise<Value> {
  const watched = promise instanceof Promise ? watch(promise) : promise
  await harness.until(() => watched.outcome !== undefined)
  const outcome = watched.outcome!
  if ('thrown' in outcome) throw outcome.thrown
  return outcome.value
}

/** Expects the promise to reject with a `RoostError`, and returns that error. */
async function failure(harness: EnvHarness, promise: Promise<unknown> | Watched<unknown>): Promise<RoostError> {
  const error = await settled(harness, promise).then(
    () => undefined,
    (thrown: unknown) => thrown,
  )
  expect(error).toBeInstanceOf(RoostError)
  return error as RoostError
}
