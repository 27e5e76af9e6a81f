import { setImmediate as settle } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { findController, TAKEOVER_MS } from '../../../../aem/protocol/watch/controller-search.ts'
import type { JobContext } from '../../../../aem/protocol/ports/ports.ts'

type Part = 'controls' | 'keeps' | 'away' | 'asleep' | undefined

/** Runs a search from `self` with a clock that advances on each sleep. */
function searchWhere(
  partOf: (node: string, nowMs: number) => Part,
  {
    living = ['a', 'b'],
    provided = [] as string[],
    pointed = [] as string[],
    likely = undefined as string | undefined,
  } = {},
) {
  const runtime = { self: 'self', nowMs: 0 }
  const ask = vi.fn<JobContext['ask']>(async (node) => {
    const part = partOf(node, runtime.nowMs)
    if (part === 'asleep') await new Promise(() => {})
    if (part === 'away') throw new Error('no answer')
    return part ? { type: 'has', isController: part === 'controls' } : { type: 'refused', reason: 'unknown' }
  })
  const sleep = async (delayMs: number, woken = new Promise<void>(() => {})): Promise<void> => {
    runtime.nowMs += (await Promise.race([woken, settle(delayMs)])) ?? 0
  }
  const found = findController('job', { runtime, ask, sleep } as never, {
    stages: [async () => provided, async () => living],
    askEach: (nodes, request) => Promise.allSettled(nodes.map(request)),
    likely,
    pointers: async () => pointed,
  })
  return { found, ask, runtime }
}

test.each([3, 2_000])('among %i nodes, asks only the providers and trusts only their replies', async (length) => {
  const living = Array.from({ length }, (_, index) => `n${index}`)
  const { found, ask } = searchWhere((node) => (node === 'n2' ? 'controls' : undefined), {
    living,
    provided: ['n1', 'n2'],
  })
  expect(await found).toBe('n2')
  expect(ask.mock.calls.map(([node]) => node)).toEqual(['self', 'n1', 'n2'])
})

test.each([
  ['controls', ['self', 'x']],
  ['away', ['self', 'x', 'a']],
  [undefined, ['self', 'x', 'a']],
] as const)('asks the likely node first, and the providers only if need be: %s', async (part, asked) => {
  const parts: Record<string, Part> = { x: part, a: 'controls' }
  const { found, ask } = searchWhere((node) => parts[node], { likely: 'x', provided: ['a'] })
  expect(await found).toBe(asked.at(-1))
  expect(ask.mock.calls.map(([node]) => node)).toEqual(asked)
})

test('falls back to every node without waiting for a sleeping provider', async () => {
  const living = Array.from({ length: 200 }, (_, index) => `n${index}`)
  const parts: Record<string, Part> = { n0: 'asleep', n199: 'controls' }
  expect(await searchWhere((node) => parts[node], { living, provided: ['n0'] }).found).toBe('n199')
})

test('waits for a controller that is down and named only by the signed record', async () => {
  const { found } = searchWhere((node, nowMs) => (node === 'x' && nowMs > 5_000 ? 'controls' : 'away'), {
    pointed: ['x'],
  })
  expect(await found).toBe('x')
})

test.each(['self', 'b'])('waits for %s to take over a job that is not in the directory yet', async (successor) => {
  const { found } = searchWhere((node, nowMs) => (node !== successor ? 'away' : nowMs < 9_000 ? 'keeps' : 'controls'))
  expect(await found).toBe(successor)
})

test('reports a stored job without a controller as unreachable rather than unknown', async () => {
  const { found, runtime } = searchWhere((node) => (node === 'a' ? 'keeps' : undefined))
  await expect(found).rejects.toMatchObject({ code: 'GROUP_UNREACHABLE' })
  expect(runtime.nowMs).toBe(TAKEOVER_MS)
})

test('fails immediately if no node has the job, despite a directory record', async () => {
  const { found, runtime } = searchWhere(() => undefined, { pointed: ['a'] })
  await expect(found).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
  expect(runtime.nowMs).toBe(0)
})
