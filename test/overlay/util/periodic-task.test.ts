import { expect, test } from 'vitest'
import { checkTasks } from '../../../node/daemon/health/task-check.ts'
import { RoostError, runTask, type TaskOptions, type TaskRound, type TaskStatus } from '../../../overlay/index.ts'

const works: TaskRound = () => {}
const idles: TaskRound = () => 'idle'
const fails: TaskRound = () => Promise.reject(new RoostError('STORE_FAILED', 'bad sector'))

/** Runs these rounds in virtual time, and returns the status and the pause after each. */
async function play(options: Omit<TaskOptions, 'name'>, rounds: readonly TaskRound[]) {
  const runtime = { nowMs: 0, wallMs: 0, tasks: new Set<TaskStatus>() }
  const seen = { pausesS: [] as number[], statuses: [] as TaskStatus[], warnings: [] as unknown[] }
  const log = { debug: () => {}, warn: (fields: unknown) => void seen.warnings.push(fields) }
  const sleep = async (delayMs: number): Promise<void> => {
    seen.pausesS.push(delayMs / 1_000)
    seen.statuses.push(...structuredClone(runtime.tasks))
    if (seen.pausesS.length === rounds.length) throw new RoostError('CANCELLED', 'stopped')
    runtime.wallMs = runtime.nowMs += delayMs
  }
  await runTask({ runtime, log, sleep }, { name: 'scrub', firstDelayMs: 0, ...options }, (fail) =>
    rounds[seen.pausesS.length]!(fail),
  )
  expect(runtime.tasks.size).toBe(0)
  return seen
}

test.each([
  [{ intervalMs: 10_000 }, [10, 20, 40, 60, 10]],
  [{ intervalMs: 300_000 }, [60, 120, 240, 300, 300]],
  [{ intervalMs: 10_000, keepsPace: true }, [10, 10, 10, 10, 10]],
])('with %o, four failures and a success are followed by pauses of %j s', async (options, expected) => {
  const { pausesS, warnings } = await play(options, [fails, fails, fails, fails, works])
  expect(pausesS).toEqual(expected)
  expect(warnings).toHaveLength(4)
})

test('doctor reports a task that keeps failing, until it succeeds', async () => {
  const { statuses } = await play({ intervalMs: 60_000, about: '/disk' }, [
    works,
    fails,
    idles,
    fails,
    fails,
    idles,
    works,
  ])
  expect(statuses.map((status) => checkTasks([status]).length)).toEqual([0, 0, 0, 0, 1, 1, 0])
  expect(checkTasks(statuses)[0]).toMatchObject({
    name: 'task scrub',
    state: 'warning',
    detail: expect.stringMatching(/3 times in a row for \/disk .*: bad sector/),
  })
  expect(statuses.at(-1)).toMatchObject({
    lastSuccessAtMs: 360_000,
    lastError: { atMs: 240_000, code: 'STORE_FAILED' },
  })
})

test('doctor ignores a burst of failures', async () => {
  expect(checkTasks((await play({ intervalMs: 1_000 }, [fails, fails, fails, fails])).statuses)).toEqual([])
})

test('a round logs each item that failed, and counts once', async () => {
  const { statuses, warnings } = await play({ intervalMs: 1 }, [
    (fail) => ['a', 'b'].forEach((item) => fail(new RoostError('BUSY', 'busy'), item)),
  ])
  expect(warnings).toMatchObject([{ item: 'a' }, { item: 'b' }])
  expect(statuses).toMatchObject([{ failuresCount: 1, lastError: { message: 'b: busy' } }])
})

test('a round that a shutdown interrupts is no failure', async () => {
  const cancelled = await play({ intervalMs: 1 }, [() => Promise.reject(new RoostError('CANCELLED', 'stopped'))])
  const unwanted = await play({ intervalMs: 1, isWanted: () => false }, [fails, fails])
  for (const seen of [cancelled, unwanted])
    expect(seen).toMatchObject({ warnings: [], statuses: [{ failuresCount: 0 }] })
})
