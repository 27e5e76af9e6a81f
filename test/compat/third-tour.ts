import { isRunningAttempt } from './grid.ts'
import { under, type Tour } from './tour.ts'

/** Runs the commands that release 0.3 added. It needs nothing from the earlier tours. */
export async function tourThirdRelease(tour: Tour): Promise<void> {
  await Promise.all([tourTrash, tourAccess, tourRunningJob].map((part) => part(tour)))
  const node = under('node', tour)
  await node('availability always', 'availability auto', 'cordon n3 --reason test', 'uncordon n3')
  await tour.run('net links --probe n2', 'leave --dry-run')
}

async function tourTrash(tour: Tour): Promise<void> {
  const fs = under('fs', tour)
  tour.node.write('draft', 'first')
  await fs('create t --copies 2 --trash 2d --where Cores>0', 'snap schedule t --every 1h --keep 3')
  tour.values['CURSOR'] = (await fs('watch t:/ --once')).cursor
  await fs('put draft t:/draft', 'remove t:/draft', 'undelete --list t:/', 'undelete t:/draft')
  await fs('watch t:/ --once --cursor CURSOR', 'list --stale t:/', 'disks')
}

async function tourAccess(tour: Tour): Promise<void> {
  await under('api token', tour)('create --scope read --name tour', 'ls', 'rm tour')
  await under('vo queue', tour)(
    'create short --max-time 1h --where Cores>0',
    'set short --priority 1',
    'ls',
    'rm short',
  )
}

async function tourRunningJob(tour: Tour): Promise<void> {
  const { node, values } = tour
  const id = await node.submit({ run: node.loopUntil('never'), where: 'Name == "n1"', resume: true })
  values['LOCAL'] = id
  await node.waitForJob(id, 'running')
  await tour.run('job update LOCAL --time 2h', 'node jobs', 'ps --node n1', 'requeue LOCAL')
  await node.waitForJob(id, isRunningAttempt(2))
  await tour.run('node evict LOCAL --for 1h')
  await node.text(`cancel ${id}`)
  await node.waitForJob(id, 'cancelled')
}
