import type { ChildProcess } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine, until } from '../../../support/machine.ts'

const [here, there] = [new Machine({ ROOST_NAME: 'here' }), new Machine({ ROOST_NAME: 'there' })]
const cwd = join(here.home, 'project')
const daemons = new Map<Machine, ChildProcess>()
/** A job that ran on `there`. Its backup on `here` has no room for the file `large`. */
let first = ''

async function submit(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await here.runWith({ cwd }, ...args)
  expect(status, stderr).toBe(0)
  return stdout.trim()
}

function submitReader(path: string): Promise<string> {
  const job = { run: 'wc -c <input', where: 'Name == "here"', stage: { from: { input: `job:${first}/${path}` } } }
  writeFileSync(join(here.home, 'job.json'), JSON.stringify(job))
  return submit('submit', join(here.home, 'job.json'))
}

const submitNextStep = (): Promise<string> =>
  submit('run', '--detach', '--here', '--after', first, '--where', 'Name == "here"', '--', './count.sh')

async function outputOf(id: string): Promise<string> {
  const { status, stderr } = await here.run('wait', id)
  expect(status, stderr).toBe(0)
  return (await here.run('logs', id)).stdout.trim()
}

const untilWaiting = (id: string): Promise<void> =>
  expect
    .poll(async () => (await here.run('why', id)).stdout, { timeout: 60_000 })
    .toContain('waiting for there to come back')

beforeAll(async () => {
  here.configure('plugins:\n  aem: { cores: 2 }\n')
  there.configure('plugins:\n  aem: { resultBackup: 100KiB }\n')
  daemons.set(here, await here.up())
  daemons.set(there, await there.up('--join', (await here.json('invite')).ticket))
  await here.untilAlive(2)
  await here.json('node', 'availability', 'always')
  await there.json('node', 'availability', 'sometimes')
  mkdirSync(cwd)
  const write = 'mkdir a; echo 123 >a/small; ln -s a link; head -c 200000 /dev/urandom >large; echo 1 >z'
  writeFileSync(join(cwd, 'write.sh'), `#!/bin/sh\n${write}\n`, { mode: 0o755 })
  writeFileSync(join(cwd, 'count.sh'), '#!/bin/sh\ncat a/small large z | wc -c\n', { mode: 0o755 })
  first = await submit('run', '--detach', '--here', '--where', 'Name == "there"', '--', './write.sh')
  await outputOf(first)
  await here.ask(`/aem/jobs/${first}/results/backup`, {})
})
afterAll(() => Promise.all([here.end(), there.end()]))

test(
  'a step reads a backup, waits for what only a machine that is off has, and fails once that is lost',
  { timeout: 240_000 },
  async () => {
    await here.kill(daemons.get(there)!)
    expect(await outputOf(await submitReader('link/small'))).toBe('4')

    const cancelled = await submitNextStep()
    await untilWaiting(cancelled)
    await here.json('cancel', cancelled)
    await until('the job is cancelled', async () => (await here.ask(`/aem/jobs/${cancelled}`)).state === 'cancelled')

    const waiting = [await submitReader('large'), await submitNextStep()]
    for (const id of waiting) await untilWaiting(id)
    await here.kill(daemons.get(here)!, 'SIGTERM')
    await here.up()
    for (const id of waiting) await untilWaiting(id)
    const again = await there.up()
    expect([await outputOf(waiting[0]!), await outputOf(waiting[1]!)]).toEqual(['200000', '200006'])

    await there.kill(again)
    const failing = [await submitReader('large'), await submitNextStep()]
    for (const id of failing) await untilWaiting(id)
    await here.json('node', 'rm', 'there', '--force')
    for (const id of failing) expect((await here.run('wait', id)).status).toBe(126)
  },
)
