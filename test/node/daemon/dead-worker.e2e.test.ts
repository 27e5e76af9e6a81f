import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, type Member } from '../../support/machines.ts'

const machines: Machine[] = []
afterEach(async () => {
  for (const machine of machines.splice(0)) await machine.end()
})

test('cancel and rerun work while the only other machine is down', { timeout: 420_000 }, async () => {
  const [submitter, worker] = await gridOf(2, machines)
  const home = submitter!.machine
  const script = `[ "$ROOST_NODE" = ${submitter!.id} ] || exec sleep 600; echo again`
  const { id } = await home.json('run', '--detach', '--rank', 'Name == "n2" ? 1 : 0', script)
  await until('the job runs on n2', async () =>
    (await worker!.machine.run('node', 'jobs')).stdout.includes(id.slice(0, 8)),
  )
  await until('the job is replicated', async () => {
    const { state, copies } = await home.json('show', id)
    return state === 'running' && copies === 2
  })
  const { id: local } = await home.json('run', '--detach', '--where', 'Name == "n1"', 'sleep 600')
  const runsHere = async (): Promise<boolean> => (await home.run('node', 'jobs')).stdout.includes(local.slice(0, 8))
  await until('the other job runs on n1', async () => (await home.json('show', local)).state === 'running')
  await worker!.machine.kill(worker!.daemon, 'SIGKILL')
  await until('the job has no controller', async () => (await home.json('show', id)).isStale === true)

  expect(await home.run('cancel', id.slice(0, 8))).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('keeps the request'),
  })
  expect(await runsHere()).toBe(true)
  await home.json('cancel', local)
  await until('the job on n1 has stopped', async () => !(await runsHere()), 30_000)
  expect((await home.run('down')).stderr).toContain('the cancellation of 2 jobs has not reached a controller')
  await home.up()
  expect(await home.json('show', id)).toMatchObject({ status: 'cancelling, out of contact', isStale: true })
  expect(await home.run('rerun', id)).toMatchObject({ status: 0, stdout: 'again\n' })

  await worker!.machine.up()
  for (const job of [id, local])
    await until('the job is cancelled', async () => (await home.json('show', job)).state === 'cancelled', 120_000)
  await until('the request is gone', () => readdirSync(join(home.dataDir, 'plugins/aem/cancellations')).length === 0)
})

/** Runs a singleton on the other machine of a grid of two, with a dependant and a successor, and kills that machine's daemon. */
async function loseOnlyVoter(submitter: Member, worker: Member): Promise<{ id: string; followers: string[] }> {
  const home = submitter.machine
  const submit = async (name: string, job: object): Promise<string> => {
    const file = join(home.userDir, `${name}.json`)
    writeFileSync(file, JSON.stringify(job))
    return (await home.json('submit', file)).id
  }
  const where = `Name == "${(await worker.machine.ask('/status')).name}"`
  const id = await submit('first', { name: 'only', singleton: true, where, run: 'sleep 600' })
  const followers = [
    await submit('next', { name: 'only', singleton: true, run: 'true' }),
    await submit('dependant', { after: { job: id, on: 'any' }, run: 'true' }),
  ]
  await until('the worker has the only vote', async () => {
    const { state, controlledBy } = await home.json('show', id)
    return state === 'running' && controlledBy === worker.id
  })
  await worker.machine.kill(worker.daemon, 'SIGKILL')
  await until('the job has no controller', async () => (await home.json('show', id)).isStale === true)
  return { id, followers }
}

test('cancel --force by a member who is no admin ends the wait for the only voter', { timeout: 300_000 }, async () => {
  const [worker, submitter] = await gridOf(2, machines)
  const home = submitter!.machine
  const { id, followers } = await loseOnlyVoter(submitter!, worker!)
  expect(await home.run('cancel', '--force', id)).toMatchObject({
    status: 0,
    stderr: expect.stringContaining('rebuilt the job log of n2 without n1'),
  })
  expect((await home.run('wait', id)).stdout).toContain('cancelled')
  expect(await home.run('wait', ...followers)).toMatchObject({ status: 0 })

  await worker!.machine.up()
  const runsThere = async (): Promise<boolean> =>
    (await worker!.machine.run('node', 'jobs')).stdout.includes(id.slice(0, 8))
  await until('the returning worker stops the job', async () => !(await runsThere()), 120_000)
  expect(await worker!.machine.json('show', id)).toMatchObject({ state: 'cancelled' })
})

test('node rm --force ends the wait for the only voter', { timeout: 300_000 }, async () => {
  const [submitter, worker] = await gridOf(2, machines)
  const home = submitter!.machine
  const { id, followers } = await loseOnlyVoter(submitter!, worker!)
  await home.json('cancel', id)
  const { status, stderr } = await home.run('node', 'rm', '--force', 'n2')
  expect({ status, stderr }).toEqual({
    status: 0,
    stderr: expect.stringContaining('job log of n1: rebuilt without n2'),
  })
  expect(stderr).not.toContain('roost recover')
  expect(await home.run('wait', id)).toMatchObject({ stdout: expect.stringContaining('cancelled') })
  expect(await home.run('wait', ...followers)).toMatchObject({ status: 0 })
  for (const command of ['ps', 'top']) expect((await home.run(command)).stderr).not.toContain('n2')
})

test('rerun waits until the cancelled job has stopped', { timeout: 120_000 }, async () => {
  const { machine } = (await gridOf(1, machines))[0]!
  const script = "trap 'sleep 6; exit' TERM; echo ready; sleep 600 & wait"
  const { id } = await machine.json('run', '--detach', '--grace', '1m', script)
  await until('the job has set its trap', async () => (await machine.run('logs', id)).stdout.includes('ready'))
  await machine.json('cancel', id)
  const { id: again } = await machine.json('rerun', '--detach', id)
  const [first, second] = [await machine.json('show', id), await machine.json('show', again)]
  expect(second.submittedAtMs).toBeGreaterThanOrEqual(first.endedAtMs)
  await machine.json('cancel', again)
})

test('another replica delivers a cancellation while the submitter is off', { timeout: 300_000 }, async () => {
  const [server, submitter, other] = await gridOf(3, machines)
  await server!.machine.json('node', 'availability', 'always')
  for (const { machine } of [submitter!, other!]) await machine.json('node', 'availability', 'sometimes')
  const home = submitter!.machine
  const { id } = await home.json('run', '--detach', '--where', 'Name == "n1"', 'sleep 600')
  await until('the server controls the job', async () => {
    const { state, copies, controlledBy } = await home.json('show', id)
    return state === 'running' && copies === 3 && controlledBy === server!.id
  })
  await server!.machine.kill(server!.daemon, 'SIGKILL')
  for (const { machine } of [submitter!, other!])
    await until('the job has no controller', async () => (await machine.json('show', id)).isStale === true)
  await home.json('cancel', id)
  await until('n3 has the request', async () => (await other!.machine.json('show', id)).cancelling !== undefined)
  await home.kill(submitter!.daemon, 'SIGKILL')
  await server!.machine.up()
  const isCancelled = async (): Promise<boolean> => (await other!.machine.json('show', id)).state === 'cancelled'
  await until('the job is cancelled', isCancelled, 120_000)
})
