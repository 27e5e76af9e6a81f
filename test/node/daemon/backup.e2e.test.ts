import { cpSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { rememberedFlags } from '../../../node/service/index.ts'
import { Machine, until } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'
import { findFreePort } from '../../support/ports.ts'
import { untilCaughtUp } from '../../support/procedures.ts'

/** Follows the procedures of docs/operations/upgrade.md. The tests of each grid build on each other. */

const machines: Machine[] = []
const endAll = (): Promise<unknown> => Promise.all(machines.splice(0).map((machine) => machine.end()))

function newMachine(settings: Record<string, string> = {}): Machine {
  const machine = new Machine(settings)
  machines.push(machine)
  return machine
}

const stateOf = async (machine: Machine, id: string): Promise<string> =>
  (await machine.ask(`/aem/jobs/${id}`).catch(() => ({}))).state
const checkOf = async (machine: Machine, name: string): Promise<unknown> =>
  JSON.parse((await machine.run('doctor', '--json')).stdout).checks.find(
    (check: { name: string }) => check.name === name,
  )
const untilReads = (machine: Machine, path: string): Promise<void> =>
  until(`${path} can be read`, async () => (await machine.run('fs', 'cat', path)).stdout === 'secret')

async function submit(machine: Machine, job: object): Promise<string> {
  writeFileSync(join(machine.home, 'job.json'), JSON.stringify(job))
  return (await machine.json('submit', 'job.json')).id
}

async function put(machine: Machine, path: string): Promise<void> {
  writeFileSync(join(machine.home, 'note'), 'secret', { mode: 0o600 })
  await until(`${path} is written`, () => machine.json('fs', 'put', 'note', path))
}

describe('a grid of one', () => {
  afterAll(endAll)
  let original: Member
  let spare: Machine
  let file: string
  const jobs = { done: '', running: '', waiting: '' }

  test('is backed up while it runs', async () => {
    original = (await gridOf(1, machines))[0]!
    const { machine } = original
    await machine.json('fs', 'mk', 'notes')
    await put(machine, 'notes:/a')
    jobs.done = await submit(machine, { run: 'echo hello; echo 42 >answer' })
    await machine.json('wait', jobs.done)
    jobs.running = await submit(machine, { run: `while [ -e ${machine.home}/note ]; do sleep 0.1; done` })
    jobs.waiting = await submit(machine, { run: 'true', where: 'ready' })
    await until('the job runs', async () => (await stateOf(machine, jobs.running)) === 'running')
    file = (await machine.json('backup')).file
    expect(statSync(file).mode & 0o777).toBe(0o600)
    rmSync(join(machine.home, 'note'))
    await machine.json('node', 'label', 'ready=true')
    await machine.json('wait', jobs.waiting)
    expect((await machine.run('restore', file, '--force')).stderr).toContain('DAEMON_RUNNING')
  })

  test('gets a lost user key back', async () => {
    const { machine } = original
    rmSync(machine.userDir, { recursive: true })
    expect((await machine.run('fs', 'cat', 'notes:/a')).status).not.toBe(0)
    expect(await checkOf(machine, 'user keys')).toMatchObject({ state: 'failed' })
    await machine.json('restore', file, '--user-only')
    expect((await machine.run('fs', 'cat', 'notes:/a')).stdout).toBe('secret')
  })

  test('refuses a restored copy while the original runs', async () => {
    spare = newMachine()
    await spare.json('restore', file)
    await expect(spare.up()).rejects.toThrow(/IDENTITY_IN_USE[^]*roost node reset-identity/)
    expect(await checkOf(spare, 'identity')).toMatchObject({ state: 'failed' })
  })

  test('continues on another machine with its files and results, and runs no job again', async () => {
    await original.machine.kill(original.daemon)
    await spare.json('restore', '--in-place')
    await spare.up()
    expect((await spare.ask('/status')).id).toBe(original.id)
    await untilReads(spare, 'notes:/a')
    expect((await spare.run('logs', jobs.done)).stdout).toBe('hello\n')
    await spare.json('get', jobs.done, '--all', '--to', 'results')
    expect(readFileSync(join(spare.home, 'results', 'answer'), 'utf8')).toBe('42\n')
    expect(await stateOf(spare, jobs.running)).toBe('lost')
    expect(await stateOf(spare, jobs.waiting)).toBe('held')
    await spare.json('node', 'label', 'ready=true')
    await spare.json('release', jobs.waiting)
    await spare.json('wait', jobs.waiting)
    expect((await spare.run('run', '--', 'echo', 'new')).stdout).toBe('new\n')
  })
})

describe('a grid of three', () => {
  afterAll(endAll)
  let members: [Member, Member, Member]

  test('keeps what happened after the backup of a restored node', async () => {
    members = (await gridOf(3, machines, stablePort)) as typeof members
    const [first, second] = members
    const { machine } = first
    await until(
      'all stores are known',
      async () => (await machine.ask('/find', { where: 'FreeStore > 0' })).nodes.length === 3,
    )
    await machine.json('fs', 'mk', 'notes', '--copies', '3')
    await put(machine, 'notes:/before')
    const { file } = await machine.json('backup')
    await put(machine, 'notes:/after')
    const runs = join(machine.home, 'runs')
    const id = await submit(machine, { run: `echo x >>${runs}`, where: 'Name == "n1"' })
    await machine.json('wait', id)
    await machine.untilReplicated(id)
    // The restored node has no vote at first, so both others must have one.
    for (const other of members.slice(1)) await untilCaughtUp(other.machine, [machine])
    await machine.kill(first.daemon, 'SIGTERM')

    await machine.json('restore', file, '--force')
    first.daemon = await machine.up()
    for (const member of members) await member.machine.untilAlive(3)
    await untilReads(machine, 'notes:/after')
    await until('the later job is known', async () => (await stateOf(machine, id)) === 'done')
    await machine.json('wait', await submit(machine, { run: 'true', where: 'Name == "n1"' }))
    expect(readFileSync(runs, 'utf8')).toBe('x\n')
    await until('the audit log is whole', async () => (await machine.run('vo', 'audit', '--verify')).status === 0)
    expect(second.machine.uncaught).toEqual([])
  })

  test('stops a clone that looks exactly like its original, which then joins as itself', async () => {
    const [first, second] = members
    const clone = newMachine()
    await second.machine.kill(second.daemon, 'SIGTERM')
    cpSync(second.machine.home, clone.home, { recursive: true, filter: (path) => !path.endsWith('.sock') })
    // Without this file, the copy has no reason to look for an original before it starts.
    rmSync(join(clone.dataDir, 'instance.json'))
    second.daemon = await second.machine.up()
    for (const member of members) await member.machine.untilAlive(3)

    expect((await clone.run('up')).stderr).toMatch(/this machine is a clone: n2 /)
    expect(await checkOf(second.machine, 'identity')).toMatchObject({ state: 'warning' })
    expect(existsSync(join(second.machine.dataDir, 'clone.json'))).toBe(false)

    await clone.json('node', 'reset-identity')
    await clone.up('--join', (await first.machine.json('invite')).ticket, '--name', 'n4')
    await until('all four answer', async () => {
      const { nodes } = await first.machine.ask('/find', { where: 'true' })
      return (
        nodes
          .map(({ name }: { name: string }) => name)
          .sort()
          .join() === 'n1,n2,n3,n4'
      )
    })
    await clone.end()
  })

  test('accepts a node that moves to another directory and port while its old connections stay open', async () => {
    const [first, , third] = members
    const moved = newMachine({ ROOST_NAME: 'moved' })
    third.daemon.kill('SIGSTOP')
    await until('it is frozen', () => /^State:\s+T/m.test(readFileSync(`/proc/${third.daemon.pid}/status`, 'utf8')))
    cpSync(third.machine.home, moved.home, { recursive: true, filter: (path) => !path.endsWith('.sock') })
    await moved.up()
    await until(
      'it answers',
      async () => (await first.machine.ask('/find', { where: 'Name == "moved"' })).nodes[0]?.id === third.id,
    )
  })
})

describe('a node that was started with flags', () => {
  afterAll(endAll)

  test('gets them back from a backup, and learns that it has left the grid since', async () => {
    const [{ machine: first }] = await gridOf(1, machines, stablePort)
    const [original, spare] = [newMachine(), newMachine()]
    const port = String(await findFreePort())
    const flags = ['--name', 'mb', '--listen', '127.0.0.1', '--port', port]
    await original.up('--join', (await first.json('invite')).ticket, ...flags)
    await original.untilAlive(2)
    const { file } = await original.json('backup')
    await original.json('leave', '--force')

    await spare.json('restore', file)
    for (const name of ['ROOST_NAME', 'ROOST_LISTEN', 'ROOST_PORT']) delete spare.env[name]
    expect(rememberedFlags(spare.dataDir, spare.env)).toEqual({ name: 'mb', listen: '127.0.0.1', port })
    await spare.up()
    expect(await spare.ask('/status')).toMatchObject({ name: 'mb', addresses: [expect.stringContaining(port)] })
    await until('it is refused', async () => (await spare.run('status')).stdout.includes('it has left the grid'))
    const [status, doctor] = [await spare.run('status'), await spare.run('doctor')]
    expect(doctor.stdout).toContain('it has left the grid')
    expect(status.stdout + doctor.stdout).not.toMatch(/cannot reach|switch on|roost recover/)

    await spare.json('down')
    await spare.json('node', 'reset-identity', '--force')
    await spare.up('--join', (await first.json('invite')).ticket, ...flags)
    await spare.untilAlive(2)
  })
})
