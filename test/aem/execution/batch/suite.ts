import { hash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { BATCH_SYSTEMS, SandboxResults } from '../../../../aem/execution/index.ts'
import { elementIdOf, unitIdOf, SECRETS_INPUT, type UnitOrder } from '../../../../aem/protocol/index.ts'
import { until } from '../../../support/machine.ts'
import type { TestCluster } from '../../../support/test-cluster.ts'
import { orderFor, temporaryDirectory } from '../fixture.ts'
import { providePrograms, runInBatch, startBatchLauncher, type StartedBatch } from './fixture.ts'
import { DiskCipher, encodeSecrets } from '../../../../aem/secrets/index.ts'
import { leaksOf } from '../../../support/leaks.ts'

/** Runs tests against a started cluster, or skips them if this machine cannot run one. */
export function withCluster(cluster: TestCluster, missing: string | undefined, tests: () => void): void {
  if (missing !== undefined) console.warn(`${cluster.system} is not tested here: ${missing}`)
  describe.skipIf(missing !== undefined)(`units in ${cluster.system}`, () => {
    beforeAll(() => cluster.start())
    afterAll(() => cluster.stop())
    tests()
  })
}

export interface Words {
  /** The submit command. */
  readonly submits: string
  /** The variable or command substitution that gives the job's name, without its `$`. */
  readonly name: string
  /** The error message for an unknown partition. */
  readonly refusal: string
}

/** Defines the tests that every batch system must pass, using its real daemons. */
export function testUnitsIn(cluster: TestCluster, words: Words): void {
  const { system } = cluster

  const jobsOf = (order: UnitOrder): readonly string[] => cluster.jobsOf(batchNameOf(order))

  /** Keeps jobs from starting until the test ends or the returned function is called. */
  function close(): () => void {
    const reopen = (): void => cluster.open(true)
    cluster.open(false)
    onTestFinished(reopen)
    return reopen
  }

  test('run with their environment and end with their exit code', async () => {
    const started = await startBatchLauncher(system)
    const order = orderFor(`echo "$COLOUR $ROOST_UNIT $${words.name}"; pwd; exit 7`, {
      env: { COLOUR: "it's red" },
    })
    expect(await runInBatch(started, order)).toEqual({ kind: 'exited', code: 7 })
    const { work } = started.launcher.directoryOf(order.unitId)
    expect(stdoutOf(started, order)).toBe(`it's red ${order.unitId} ${batchNameOf(order)}\n${work}\n`)
  })

  test('keep what they leave in HOME and $TMPDIR', async () => {
    const started = await startBatchLauncher(system)
    const order = orderFor('echo a >~/model; echo b >"$TMPDIR/state"', { folder: { here: true } })
    await runInBatch(started, order)
    const entries = await new SandboxResults(order, started.launcher.directoryOf(order.unitId)).entries()
    expect([...entries].map(({ name }) => name)).toEqual(['/tmp/state', '/~/model'])
  })

  test('get their secrets, which are in no script or file while they are queued', async () => {
    const TOKEN = `Vd2hS7pLq0 'é" $HOME \\n\n%s\n`
    const bytes = encodeSecrets({ variables: { TOKEN } })
    const cipher = new DiskCipher({ sign: () => new Uint8Array(64) })
    const started = await startBatchLauncher(system, { cipher, fetchInput: async () => new Blob([bytes]).stream() })
    const secrets = { name: SECRETS_INPUT, bytes: bytes.length, sha256: hash('sha256', bytes) }
    const order = orderFor('printf %s "$TOKEN" | sha256sum', { secrets })
    const reopen = close()
    const running = runInBatch(started, order)
    await until('it is queued', () => jobsOf(order).length > 0)
    expect(leaksOf('Vd2hS7pLq0', [started.root])).toEqual([])
    reopen()
    await running
    expect(stdoutOf(started, order)).toContain(hash('sha256', TOKEN))
  })

  test('distinguish a signal from a timeout', async () => {
    const started = await startBatchLauncher(system)
    const orders = [orderFor('kill -s SEGV $$'), orderFor('sleep 300', { limits: { timeMs: 1_000 } })]
    expect(await Promise.all(orders.map((order) => runInBatch(started, order)))).toEqual([
      { kind: 'signalled', signal: 'SEGV' },
      { kind: 'timeout' },
    ])
  })

  test('can be signalled, suspended, and killed while suspended', async () => {
    const started = await startBatchLauncher(system)
    const { launcher } = started
    const order = orderFor('trap "echo heard; exit 5" USR1; while :; do echo .; sleep 0.05; done')
    const killed = orderFor('sleep 300')
    await Promise.all([launcher.start(order), launcher.start(killed)])
    await Promise.all([launcher.suspend(order.unitId), launcher.suspend(killed.unitId)])
    const before = stdoutOf(started, order)
    await launcher.signal(killed.unitId, 'KILL')
    expect(await started.exitOf(killed.unitId)).toEqual({ kind: 'signalled', signal: 'KILL' })
    expect(stdoutOf(started, order)).toBe(before)
    await launcher.resume(order.unitId)
    await until('the unit resumes', () => stdoutOf(started, order).length > before.length)
    await launcher.signal(order.unitId, 'USR1')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 5 })
    expect(stdoutOf(started, order)).toMatch(/heard\n$/)
  })

  test('never start if they are stopped while queued', async () => {
    const { launcher } = await startBatchLauncher(system)
    close()
    const order = orderFor('true')
    const starting = launcher.start(order)
    starting.catch(() => undefined)
    await until('it waits', () => jobsOf(order)[0] === 'waits')
    await launcher.signal(order.unitId, 'TERM')
    await expect(starting).rejects.toMatchObject({ code: 'UNIT_FAILED' })
    await until('its batch job is cancelled', () => jobsOf(order)[0] === 'ended')
  })

  test('survive a daemon restart, running or queued, without being submitted twice', async () => {
    const first = await startBatchLauncher(system)
    const go = join(temporaryDirectory(), 'go')
    const runs = orderFor(`until [ -e ${go} ]; do sleep 0.1; done; exit 4`)
    await first.launcher.start(runs)
    const reopen = close()
    const waits = orderFor('exit 6')
    first.launcher.start(waits).catch(() => undefined)
    await until('it waits', () => jobsOf(waits)[0] === 'waits')
    await first.launcher.close()

    const second = await startBatchLauncher(system, { root: first.root })
    const recovered = new Map((await second.launcher.recover()).map(({ order, state }) => [order.unitId, state]))
    expect(recovered).toEqual(
      new Map([
        [runs.unitId, 'running'],
        [waits.unitId, 'never-started'],
      ]),
    )
    const starting = second.launcher.start(waits)
    writeFileSync(go, '')
    expect(await second.exitOf(runs.unitId)).toEqual({ kind: 'exited', code: 4 })
    reopen()
    await starting
    expect(await second.exitOf(waits.unitId)).toEqual({ kind: 'exited', code: 6 })
    expect(jobsOf(waits)).toHaveLength(1)
    await second.launcher.close()

    const third = await startBatchLauncher(system, { root: first.root })
    expect((await third.launcher.recover()).map(({ exit }) => exit)).toContainEqual({ kind: 'exited', code: 6 })
  })

  if (BATCH_SYSTEMS[system]!.taskVariable !== undefined)
    test('of an array share one submission but exit separately', async () => {
      const first = await startBatchLauncher(system)
      const { PATH } = process.env
      const programs = providePrograms({
        [words.submits]: `[ "$1" = --test-only ] || echo called >>calls\nPATH='${PATH}' ${words.submits} "$@"`,
      })
      const reopen = close()
      const elements = [3, 5, 8, 13].map((index) => elementFor(index, `exit "$${BATCH_SYSTEMS[system]!.taskVariable}"`))
      const [stopped, ...others] = elements
      for (const order of elements) first.launcher.start(order).catch(() => undefined)
      await until('all wait', () => cluster.jobsOf(`roost-${ARRAY}`).length === 4)
      await first.launcher.close()

      const second = await startBatchLauncher(system, { root: first.root })
      await second.launcher.recover()
      await second.launcher.signal(stopped!.unitId, 'KILL')
      await until(
        'one is cancelled',
        () => cluster.jobsOf(`roost-${ARRAY}`).filter((phase) => phase === 'waits').length === 3,
      )
      reopen()
      const codes = await Promise.all(others.map(({ unitId }) => second.exitOf(unitId)))
      expect(codes).toEqual([5, 8, 13].map((code) => ({ kind: 'exited', code })))
      expect(readFileSync(join(programs, 'calls'), 'utf8')).toBe('called\n')
    })

  test('run once if a submission reports failure but succeeded', async () => {
    const { PATH } = process.env
    providePrograms({ [words.submits]: `PATH='${PATH}' ${words.submits} "$@"\nexit 1` })
    const started = await startBatchLauncher(system)
    const order = orderFor('echo once')
    expect(await runInBatch(started, order)).toEqual({ kind: 'exited', code: 0 })
    expect(stdoutOf(started, order)).toBe('once\n')
    expect(jobsOf(order)).toHaveLength(1)
  })

  test("fail with the batch system's message if it rejects them", async () => {
    const { launcher } = await startBatchLauncher(system, { partition: 'absent' })
    expect(launcher.checks()).toMatchObject([{ state: 'failed', detail: 'no such partition' }])
    const order = orderFor('true')
    await expect(launcher.start(order)).rejects.toThrow(words.refusal)
    expect(jobsOf(order)).toEqual([])
  })

  test('are resubmitted if the batch system loses them', async () => {
    const started = await startBatchLauncher(system)
    const reopen = close()
    const order = orderFor('exit 3')
    const starting = started.launcher.start(order)
    await until('it waits', () => jobsOf(order)[0] === 'waits')
    await cluster.stopController()
    await cluster.startController({ forgetful: true })
    await until('it answers', () => succeeds(reopen))
    await starting
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 3 })
  })

  test('finish or wait during a controller outage, which the node reports', async () => {
    const started = await startBatchLauncher(system)
    const { launcher } = started
    const go = join(temporaryDirectory(), 'go')
    const runs = orderFor(`until [ -e ${go} ]; do sleep 0.1; done; exit 4`)
    await launcher.start(runs)
    await cluster.stopController()
    const waits = orderFor('exit 6')
    const starting = launcher.start(waits)
    await until('the node says so', () => launcher.checks()[0]?.state === 'failed')
    expect(launcher.attributes()).toMatchObject({ Cores: 8, FreeCores: 0 })
    writeFileSync(go, '')
    expect(await started.exitOf(runs.unitId)).toEqual({ kind: 'exited', code: 4 })
    await cluster.startController()
    await starting
    expect(await started.exitOf(waits.unitId)).toEqual({ kind: 'exited', code: 6 })
    expect(jobsOf(waits)).toHaveLength(1)
    await until('all is well', () => launcher.checks()[0]?.state === 'ok')
  })
}

/** Defines the test of a limit on queued jobs. `limit` lets the user have that many, or lifts the limit. */
export function testSubmitLimit(cluster: TestCluster, refusal: string, limit: (count?: number) => unknown): void {
  test('wait while the user may queue no more jobs, and then run', async () => {
    await limit(2)
    cluster.open(false)
    onTestFinished(async () => {
      cluster.open(true)
      await limit()
    })
    const started = await startBatchLauncher(cluster.system)
    const { launcher } = started
    const singles = [orderFor('exit 1'), orderFor('exit 2')]
    const exits = singles.map((order) => runInBatch(started, order))
    await until('the queue is full', () => singles.every((order) => cluster.jobsOf(batchNameOf(order)).length > 0))
    const elements = [3, 4, 5].map((index) => elementFor(index, `exit ${index}`, 'b'.repeat(26)))
    exits.push(...elements.map((order) => runInBatch(started, order)))
    await until('the node says so', () => launcher.checks()[0]!.detail.includes(refusal))
    expect(await launcher.waitOf(elements[2]!.unitId)).toMatchObject({ reason: expect.stringContaining(refusal) })
    expect(launcher.attributes()).toMatchObject({ FreeCores: 0 })
    cluster.open(true)
    expect(await Promise.all(exits)).toEqual([1, 2, 3, 4, 5].map((code) => ({ kind: 'exited', code })))
  })
}

export function stdoutOf({ launcher }: StartedBatch, { unitId }: UnitOrder): string {
  return readFileSync(launcher.directoryOf(unitId).stream('stdout'), 'utf8')
}

const ARRAY = 'a'.repeat(26)

export function elementFor(index: number, run: string, array = ARRAY): UnitOrder {
  const jobId = elementIdOf(array, index)
  return orderFor(run, { jobId, unitId: unitIdOf(jobId, 1, 0), array: { index, count: 4 } })
}

function batchNameOf({ unitId }: UnitOrder): string {
  return `roost-${unitId}`
}

function succeeds(action: () => void): boolean {
  try {
    action()
    return true
  } catch {
    return false
  }
}
