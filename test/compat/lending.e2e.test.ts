import { afterAll, expect, onTestFinished, test } from 'vitest'
import { until } from '../support/machine.ts'
import { GridNode } from './grid.ts'
import { buildRelease, CURRENT, RELEASES, SECOND_RELEASE } from './release.ts'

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

test("a released controller refuses an admin's action, and the job stays its owner's", async () => {
  const [admin, member] = [new GridNode('ada'), new GridNode('bob')]
  for (const node of [admin, member]) onTestFinished(() => node.end())
  await admin.start(CURRENT)
  await member.start(buildRelease(SECOND_RELEASE), '--join', (await admin.json('invite')).ticket)
  const id = await member.submit({ run: 'true', where: 'Name == "bob"', hold: true })
  await admin.waitForJob(id, 'held')
  expect((await admin.run('cancel', id)).stderr).toContain('does not let admins cancel it')
  await member.json('release', id)
  await member.waitForJob(id, 'done')
})

test('a released daemon accepts a roster with a cordon, and current controllers avoid its machine', async () => {
  const [admin, member] = [new GridNode('ada'), new GridNode('bob')]
  for (const node of [admin, member]) onTestFinished(() => node.end())
  await admin.start(CURRENT)
  await member.start(buildRelease(SECOND_RELEASE), '--join', (await admin.json('invite')).ticket)
  await admin.json('node', 'cordon', 'bob')
  const id = await admin.submit({ run: 'true', where: 'Name == "bob"' })
  await admin.waitForJob(id, ({ reason = '' }) => reason.includes('cordoned'))
  const update = await admin.run('job', 'update', id, '--time', '1h')
  expect(update.stderr).toMatch(/cannot update job .*newer version of roost/)
  await admin.json('node', 'uncordon', 'bob')
  await admin.waitForJob(id, 'done')
  // This statement follows the cordons in the admin's log, and lets the member see their records.
  await admin.json('vo', 'role', 'user-bob', 'admin')
  await until('the released daemon has both statements', async () => {
    const { records } = await member.json('vo', 'audit', '--action', 'vo.cordon')
    return records.filter(({ result }: { result: string }) => result === 'ok').length === 2
  })
})

test.each(RELEASES.slice(1))('resumes a job that %s suspended for the owner of its machine', async (release) => {
  const desk = new GridNode('desk')
  onTestFinished(() => desk.end())
  await desk.start(buildRelease(release), '--join', (await lender.json('invite')).ticket)
  const run = `echo start >>${desk.home}/starts; ${desk.loopUntil('finish')}`
  const id = await lender.submit({ run, where: 'Name == "desk"' })
  await lender.waitForJob(id, (job) => job.state === 'running' && desk.read('starts') !== '')
  await desk.text('node pause --for 1h --move-after 2h')
  await expect.poll(() => desk.ask('/node/offer')).toMatchObject({ suspendedCount: 1 })
  await desk.stop()
  await desk.start(CURRENT)
  await expect.poll(() => desk.ask('/node/offer')).toMatchObject({ suspendedCount: 1 })
  desk.write('finish', '')
  await desk.text('node resume')
  await lender.waitForJob(id, 'done')
  expect(desk.read('starts')).toBe('start\n')
})
