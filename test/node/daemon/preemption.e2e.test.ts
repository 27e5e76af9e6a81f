import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'

test('an urgent job preempts on the node that allows it, and the preempted job runs again afterwards', async () => {
  const [first, second] = [new Machine(), new Machine()]
  onTestFinished(async () => void (await Promise.all([first.end(), second.end()])))
  first.configure('plugins:\n  aem: { cores: 1, users: false }\n')
  second.configure('plugins:\n  aem: { cores: 1, users: false, preempt: true }\n')
  await first.up()
  await second.up('--join', (await first.json('invite')).ticket)
  const { id: preempting } = await second.ask('/status')

  const file = join(first.home, 'job.yaml')
  writeFileSync(file, `run: '[ "$ROOST_ATTEMPT" -gt 1 ] || exec sleep 600'\nnodes: 2\npriority: -1\n`)
  const { id } = await first.json('submit', file)
  const preemptors = async (): Promise<unknown[]> => (await first.ask('/find', { where: 'PreemptsAbove == -1' })).nodes
  await until('the gang runs, and could be stopped', async () => (await preemptors()).length > 0)
  expect(await preemptors()).toMatchObject([{ id: preempting }])

  expect(await first.run('run', '--', 'echo', 'urgent')).toMatchObject({ status: 0, stdout: 'urgent\n' })
  const urgent = await first.json('show', '@last')
  expect(await first.run('wait', id)).toMatchObject({ status: 0 })
  expect((await first.run('show', id)).stdout).toContain(`preempted for job ${urgent.id}, which has priority 0`)
})
