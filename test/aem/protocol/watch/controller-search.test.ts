import { expect, test, vi } from 'vitest'
import { CONTROLLERS_ASKED_MAX, findController, TAKEOVER_MS } from '../../../../aem/protocol/watch/controller-search.ts'
import type { JobContext } from '../../../../aem/protocol/ports/ports.ts'

type Part = 'controls' | 'keeps' | 'away' | undefined

/** Runs a search from `self` with a clock that advances on each sleep. */
function searchWhere(
  partOf: (node: string, nowMs: number) => Part,
  { living = ['a', 'b'], pointed = [] as string[] } = {},
) {
  const runtime = { self: 'self', nowMs: 0 }
  const ask = vi.fn<JobContext['ask']>(async (node) => {
    const part = partOf(node, runtime.nowMs)
    if (part === 'away') throw new Error('no answer')
    return part ? { type: 'has', isController: part === 'controls' } : { type: 'refused', reason: 'unknown' }
  })
  const sleep = async (delayMs: number): Promise<void> => void (runtime.nowMs += delayMs)
  const pointers = vi.fn(async () => pointed)
  const found = findController('job', { runtime, ask, sleep } as never, { living: () => living, pointers })
  return { found, ask, pointers, runtime }
}

test('asks all nodes of a small grid without using the directory', async () => {
  const { found, pointers } = searchWhere((node) => (node === 'b' ? 'controls' : 'keeps'))
  expect(await found).toBe('b')
  expect(pointers).not.toHaveBeenCalled()
})

test('in a large grid, asks the nodes named by the directory and trusts only their replies', async () => {
  const living = Array.from({ length: CONTROLLERS_ASKED_MAX + 1 }, (_, index) => `n${index}`)
  const { found, ask } = searchWhere((node) => (node === 'y' ? 'controls' : undefined), { living, pointed: ['x', 'y'] })
  expect(await found).toBe('y')
  expect(ask).toHaveBeenCalledTimes(2)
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
