import { expect, test, vi } from 'vitest'
import { CONTROLLERS_ASKED_MAX, findController, TAKEOVER_MS } from '../../../../aem/protocol/watch/controller-search.ts'
import type { JobContext } from '../../../../aem/protocol/ports/ports.ts'

type Part = 'controls' | 'keeps' | 'away' | undefined

/** A search by `self`, on time that passes when it sleeps. */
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

test('a small grid is asked as a whole, and the directory is left alone', async () => {
  const { found, pointers } = searchWhere((node) => (node === 'b' ? 'controls' : 'keeps'))
  expect(await found).toBe('b')
  expect(pointers).not.toHaveBeenCalled()
})

test('in a large grid those are asked whom the directory names, and believed only by their own word', async () => {
  const living = Array.from({ length: CONTROLLERS_ASKED_MAX + 1 }, (_, index) => `n${index}`)
  const { found, ask } = searchWhere((node) => (node === 'y' ? 'controls' : undefined), { living, pointed: ['x', 'y'] })
  expect(await found).toBe('y')
  expect(ask).toHaveBeenCalledTimes(2)
})

test.each(['self', 'b'])(
  'a job that is in no directory yet is waited for until %s has taken it over',
  async (successor) => {
    const { found } = searchWhere((node, nowMs) => (node !== successor ? 'away' : nowMs < 9_000 ? 'keeps' : 'controls'))
    expect(await found).toBe(successor)
  },
)

test('a job that somebody keeps and nobody takes over is not said to be unknown', async () => {
  const { found, runtime } = searchWhere((node) => (node === 'a' ? 'keeps' : undefined))
  await expect(found).rejects.toMatchObject({ code: 'GROUP_UNREACHABLE' })
  expect(runtime.nowMs).toBe(TAKEOVER_MS)
})

test('a job that all have forgotten is not waited for, whatever the directory says', async () => {
  const { found, runtime } = searchWhere(() => undefined, { pointed: ['a'] })
  await expect(found).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
  expect(runtime.nowMs).toBe(0)
})
