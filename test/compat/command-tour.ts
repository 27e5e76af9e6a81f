import { spawn } from 'node:child_process'
import { isRunningAttempt, POLICY, type Grid } from './grid.ts'
import { removedEntries } from './recording.ts'
import { tourSecondRelease } from './second-tour.ts'
import { includesCommit, LATEST_RELEASE, SECOND_RELEASE, THIRD_RELEASE } from './release.ts'
import { tourThirdRelease } from './third-tour.ts'
import { Tour, under } from './tour.ts'

/** Runs the commands of a release with `--json`, and lists the fields that they print. */
export async function tourCommands(
  [node]: Grid,
  release: string = LATEST_RELEASE,
  expected: readonly string[] = removedEntries('json-output', [], release),
): Promise<string[]> {
  const tour = new Tour(node, expected)
  await tourNodes(tour)
  await tourFiles(tour)
  await tourJobs(tour)
  await tourJobActions(tour)
  if (includesCommit(release, SECOND_RELEASE)) await tourSecondRelease(tour)
  if (includesCommit(release, THIRD_RELEASE)) await tourThirdRelease(tour)
  return tour.fields
}

async function tourNodes(tour: Tour): Promise<void> {
  tour.node.write('policy.cedar', POLICY)
  await tour.run('status', 'invite', 'nodes', 'node label Site=lyon', 'node show n1', 'net check', 'expr 1+1')
  await tour.run('find true -n 3 --rank Cores --explain', 'find true -n 1 --stream')
  await tour.run('node drain --at 100h --for 1h --reason test', 'node undrain')
  await tour.run('app publish web --port 1 --attribute version=2', 'app find -n 1', 'app rm web')
  await tour.run('vo policy set policy.cedar', 'vo policy show')
  await tour.fail('fs mk forbidden')
  await tour.run('vo policy clear')
  await tour.fail('expr 1+')
  await tour.fail('node show nowhere')
  await tour.diagnose()
}

async function tourFiles(tour: Tour): Promise<void> {
  const fs = under('fs', tour)
  tour.node.write('input', 'x'.repeat(200_000))
  await fs('mk v --copies 2 --quorum 2', 'policy v --quota 1GiB', 'mkdir v:/d', 'put input v:/a', 'get v:/a copy')
  await fs('cp v:/a v:/b', 'mv v:/b v:/c', 'ln -s v:/a v:/link', 'touch v:/t', 'chmod 640 v:/a', 'attr v:/a run=7')
  tour.values['USER'] = (await fs('stat v:/a')).owner
  await fs('group v lab USER', 'chgrp lab v:/a', 'chown USER v:/a', 'acl v:/a user:USER:r')
  await fs('pin v:/a --for 1h', 'expire v:/t --in 1h', 'reserve v:/d 1MiB --for 1h', 'snap make v s', 'snap ls v')
  await fs('ls', 'ls -l v:/', 'du v:/', 'df', 'find v:/ size>1', 'where v:/a', 'url v:/a', 'locks v:/a')
  await fs('cp --async v:/a v:/d2', 'transfers')
  await fs('health v --now', 'repair v', 'rebalance v', 'scrub v', 'replica add v:/a n3')
  await fs('unpin v:/a', 'unreserve v', 'snap rm v s', 'rm v:/c', 'rmdir v:/d', 'revoke v')
  await fs('mk secret --encrypted', 'key secret', 'rm-volume secret --yes')
  await tour.fail('fs stat v:/missing')
  await tour.fail('fs mk v')
}

async function tourJobs(tour: Tour): Promise<void> {
  const { node, values } = tour
  values['DONE'] = await node.submit(
    { name: 'env', run: 'env | tee out', stage: { out: ['out'] }, labels: { a: 'b' } },
    'job.yaml',
  )
  await tour.run('wait DONE', 'show DONE', 'events DONE', 'logs DONE', 'get DONE --to results', 'ps --all')
  for (const [name] of (await node.text(`logs ${values['DONE']}`)).matchAll(/^ROOST_\w+/gm))
    tour.fields.push(`a job sees ${name}`)
  await tour.run('usage --by user', 'submit --dry-run job.yaml', 'job convert --to jsdl job.yaml', 'submit job.yaml')
  await tour.run('run --array 1-2 -- true', 'forgive')
  await tour.run('reserve create --from 10h --for 1h --cores 1 --name course', 'reserve ls', 'reserve show course')
  await tour.run('reserve modify course --for 2h', 'reserve cancel course')
}

async function tourJobActions(tour: Tour): Promise<void> {
  const { node, values } = tour
  values['QUEUED'] = await node.submit({ run: 'true', where: 'Site == "nowhere"' })
  await tour.run('why QUEUED --all', 'hold QUEUED', 'release QUEUED', 'cancel QUEUED')

  const id = await node.submit({ run: node.loopUntil('never'), checkpoint: true })
  values['RUNNING'] = id
  await node.waitForJob(id, 'running')
  await tour.run('top --once', 'signal RUNNING CONT', 'event RUNNING step 1', 'suspend RUNNING', 'resume RUNNING')
  await tour.run('checkpoint RUNNING', 'migrate RUNNING')
  await node.waitForJob(id, isRunningAttempt(2))
  await tour.run('restart RUNNING')
  await node.waitForJob(id, isRunningAttempt(3))
  await tour.run('resize RUNNING +1')
  await node.text(`cancel ${id}`)
  await node.waitForJob(id, 'cancelled')
  await tour.run('events RUNNING')

  const outsider = spawn('sleep', ['60'])
  values['PID'] = String(outsider.pid)
  await tour.run('attach PID').finally(() => outsider.kill())
}
