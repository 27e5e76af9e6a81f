import { afterAll, expect, test } from 'vitest'
import { until } from '../support/machine.ts'
import { GridNode } from './grid.ts'
import { buildRelease, CURRENT } from './release.ts'

const [controller, lender] = [new GridNode('n1'), new GridNode('n2')]
afterAll(() => Promise.all([controller.end(), lender.end()]))

test('a released controller moves a job off a paused machine without charging a retry', async () => {
  await controller.start(buildRelease())
  await lender.start(CURRENT, '--join', (await controller.json('invite')).ticket)
  const { id } = JSON.parse(await controller.text('--json submit -', 'run: sleep 120\nwhere: Name == "n2"\n'))
  const untilJobIs = (state: string): Promise<void> =>
    until(`the job is ${state}`, async () => (await controller.ask(`/aem/jobs/${id}`)).state === state)
  await untilJobIs('running')
  await lender.json('node', 'pause', '--for', '2h')
  await untilJobIs('queued')
  const { events } = await controller.json('show', id)
  expect(events.filter(({ type }: { type: string }) => type === 'retrying')).toMatchObject([
    { cause: 'preemption', reason: expect.stringContaining('n2 is paused by its owner') },
  ])
})
