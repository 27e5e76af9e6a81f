import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf } from '../../support/machines.ts'

const machines: Machine[] = []
afterAll(async () => {
  for (const machine of machines) await machine.end()
})

test('cancel and rerun work while the only other machine is down', { timeout: 300_000 }, async () => {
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
  await home.kill(submitter!.daemon, 'SIGKILL')
  await home.up()
  expect(await home.json('show', id)).toMatchObject({ state: 'running', cancelling: {}, isStale: true })
  expect(await home.run('rerun', id)).toMatchObject({ status: 0, stdout: 'again\n' })

  await worker!.machine.up()
  for (const job of [id, local])
    await until('the job is cancelled', async () => (await home.json('show', job)).state === 'cancelled', 120_000)
  await until('the request is gone', () => readdirSync(join(home.dataDir, 'plugins/aem/cancellations')).length === 0)
})
