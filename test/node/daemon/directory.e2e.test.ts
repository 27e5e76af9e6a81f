import { expect, onTestFinished, test } from 'vitest'
import { LiveGrid } from '../../support/live-grid.ts'
import { until } from '../../support/machine.ts'

test('without fallbacks, names and jobs are found while a machine sleeps and after a failover', async () => {
  const grid = await LiveGrid.start(5, () => {}, { discovery: { fallbacks: false } })
  onTestFinished(() => grid.end())
  const daemons = await grid.daemons()
  const get = async (number: number, path: string): Promise<any> => (await grid.fetchOf(number)(path)).json()
  const body = JSON.stringify({ name: 'web', endpoints: ['tcp://127.0.0.1:8080'] })
  await grid.fetchOf(2)('/applications', { method: 'POST', headers: { 'content-type': 'application/json' }, body })
  const expectFound = async (number: number, id: string, text = id): Promise<void> => {
    expect(await get(number, `/aem/jobs/${text}`)).toMatchObject({ id })
    expect(await get(number, '/applications/web')).toMatchObject({ applications: [{ publisher: daemons[1]!.id }] })
  }

  const first = await grid.submit(1)
  for (const number of [2, 3, 4, 5]) await expectFound(number, first)
  await expect(get(3, `/aem/jobs/${'z'.repeat(26)}`)).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
  await expect(get(3, `/aem/jobs/${'z'.repeat(10)}`)).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
  await expect(get(3, '/applications/wbe')).rejects.toMatchObject({ code: 'APPLICATION_NOT_FOUND' })
  await grid.ended(1, first)
  // A first job does not wait for its log's replicas, and a failover needs them.
  await until('the log has three replicas', async () => (await get(1, `/aem/jobs/${first}`)).copies === 3)

  const second = await grid.submit(1)
  const { pid } = daemons[4]!.process
  process.kill(pid, 'SIGSTOP')
  try {
    await Promise.all([2, 3, 4].map((number) => expectFound(number, second, second.slice(0, 10))))
  } finally {
    process.kill(pid, 'SIGCONT')
  }

  // The replicas have stored this job, but may not know yet that it is committed.
  const third = await grid.submit(1)
  await grid.kill(1)
  await Promise.all([2, 3, 4, 5].map((number) => expectFound(number, third, number % 2 ? third : third.slice(0, 10))))
}, 180_000)
