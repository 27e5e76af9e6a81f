import { afterEach, expect, test, vi } from 'vitest'
import { Reporter } from '../../../../node/net/library/callbacks.ts'
import { DynamicAttributes } from '../../../../node/net/library/dynamic-attributes.ts'
import type { Attributes } from '../../../../overlay/index.ts'

afterEach(() => void vi.useRealTimers())

function setUp(callback: () => unknown, hasStarted = (): boolean => true) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const runtime = { nowMs: 0 }
  const errors: string[] = []
  const reporter = new Reporter((error) => errors.push(error.message))
  const onSettled = vi.fn()
  const dynamic = new DynamicAttributes({
    callback: callback as () => Attributes,
    runtime,
    reporter,
    hasStarted,
    onSettled,
  })
  const pass = async (ms: number): Promise<void> => {
    runtime.nowMs += ms
    await vi.advanceTimersByTimeAsync(ms)
  }
  return { read: (fixed: Attributes = {}) => ({ ...dynamic.read(fixed) }), errors, pass, runtime, onSettled }
}

test.each<[string, unknown]>([
  ['Task', null],
  ['Task', NaN],
  ['Task', 1n],
  ['Task', { nested: 1 }],
  ['Task', [1]],
  ['Task', 'x'.repeat(300)],
  ['Task', Promise.resolve(1)],
  ['not a name', 1],
  ['Gpus', 'many'],
  ['team', 'static already'],
])('an invalid value of %s costs only itself, and is reported once (%#)', async (name, value) => {
  const { read, errors, pass } = setUp(() => ({ Before: 1, [name]: value, Absent: undefined, After: 2 }))
  for (let count = 0; count < 3; count++) expect(read({ Team: 'a' })).toEqual({ Before: 1, After: 2 })
  await pass(0)
  expect(errors).toEqual([expect.stringContaining(`dynamic attribute ${name}:`)])
})

test('a getter that throws costs only itself', async () => {
  const { read, errors, pass } = setUp(() => ({
    get Broken(): number {
      throw new Error('no sensor')
    },
    Gpus: 2,
  }))
  expect(read({ Gpus: 0 })).toEqual({ Gpus: 2 })
  await pass(0)
  expect(errors).toEqual([expect.stringMatching(/Broken: no sensor/)])
})

test('leaves out a value that would overflow the descriptor', async () => {
  const fixed = Object.fromEntries(Array.from({ length: 95 }, (_, index) => [`A${index}`, index]))
  const { read, errors, pass } = setUp(() => ({ Queue: 1, Gpus: 2 }))
  expect(read(fixed)).toEqual({ Queue: 1 })
  await pass(0)
  expect(errors).toEqual([expect.stringMatching(/Gpus: .*at most 96/)])
})

test.each([
  () => JSON.parse('{'),
  () => Promise.reject(Object.create(null)),
  () => undefined,
  () => new Map([['Queue', 1]]),
  () => new Promise(() => {}),
])('a callback that fails has no values until it recovers (%#)', async (failing) => {
  let callback: () => unknown = () => ({ Queue: 1 })
  const { read, errors, pass } = setUp(() => callback())
  expect(read()).toEqual({ Queue: 1 })
  callback = failing
  read()
  await pass(10_000)
  expect(read()).toEqual({})
  expect(errors).toEqual([expect.stringContaining('dynamicAttributes() failed')])
  callback = () => ({ Queue: 2 })
  await pass(1_000)
  expect(read()).toEqual({ Queue: 2 })
})

test('reports failures only once libp2p has started, and only a few if their messages vary', async () => {
  let callsCount = 0
  const failing = (): never => {
    throw new Error(`call ${++callsCount}`)
  }
  const { read, errors, pass } = setUp(failing, () => callsCount > 2)
  for (let count = 0; count < 100; count++) read()
  await pass(0)
  expect(errors.map((message) => Number(message.split('call ')[1]))).toEqual([3, 4, 5, 6, 7, 8, 9, 10])
})

test('runs one async call at a time, and serves its last result', async () => {
  let callsCount = 0
  const { read, pass, onSettled } = setUp(
    () => new Promise((resolve) => setTimeout(resolve, 3_000, { Call: ++callsCount })),
  )
  expect(read()).toEqual({})
  await pass(2_000)
  expect(read()).toEqual({})
  await pass(1_000)
  expect([read(), callsCount, onSettled.mock.calls.length]).toEqual([{ Call: 1 }, 1, 1])
  await pass(1_000)
  expect([read(), callsCount]).toEqual([{ Call: 1 }, 2])
})

test('a callback that blocks gets a tenth of the time', async () => {
  let callsCount = 0
  const { read, runtime } = setUp(() => {
    runtime.nowMs += 200
    return { Call: ++callsCount }
  })
  for (; runtime.nowMs < 20_000; runtime.nowMs += 10) read()
  expect(callsCount).toBe(10)
})

test('warns if the error handler itself fails', async () => {
  const warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  const reporter = new Reporter(() => Promise.reject(new Error('broken handler')))
  const callback = () => ({ Queue: NaN })
  new DynamicAttributes({ callback, runtime: { nowMs: 0 }, reporter, hasStarted: () => true, onSettled() {} }).read({})
  await expect.poll(() => warning.mock.calls).toMatchObject([[{ code: 'ATTRIBUTE_INVALID' }]])
  warning.mockRestore()
})
