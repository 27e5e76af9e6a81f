import { execFile, execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Logind } from '../../../../node/daemon/presence/logind.ts'
import { WakeLock } from '../../../../node/daemon/presence/wake-lock.ts'
import { Machine, until } from '../../../support/machine.ts'
import { whyUnavailable } from '../../../support/test-cluster.ts'

const MANAGER = 'org.freedesktop.login1.Manager'
const HOOK = join(import.meta.dirname, '../../../../examples/deploy/pre-down.d/50-roost.sh')

// The bus is private, and python-dbusmock plays logind, because the real one would suspend this machine.
describe.skipIf(whyUnavailable(['dbus-daemon', 'dbus-monitor', 'busctl', 'systemd-inhibit']))('departures', () => {
  const services: ChildProcess[] = []
  let server: Machine, desk: Machine, laptop: Machine
  let deskDaemon: ChildProcess
  const call = (...args: string[]): string =>
    execFileSync('busctl', ['call', 'org.freedesktop.login1', '/org/freedesktop/login1', ...args], {
      env: desk.env,
      encoding: 'utf8',
      stdio: 'pipe',
    })
  const emit = (event: string, isOn: boolean): string =>
    call('org.freedesktop.DBus.Mock', 'EmitSignal', 'sssav', MANAGER, `PrepareFor${event}`, 'b', '1', 'b', String(isOn))
  const untilLocks = (count: number): Promise<void> =>
    // The real logind refuses a combined lock to a user without a session.
    until(`${count} locks of each kind are held`, () => {
      const words = call(MANAGER, 'ListInhibitors').split(' ')
      return ['"sleep"', '"shutdown"'].every((what) => words.filter((word) => word === what).length === count)
    })
  const nodeOf = async (name: string): Promise<any> =>
    (await server.ask('/nodes')).nodes.find((node: any) => node.name === name)
  const untilJob = (id: string, holds: (job: any) => boolean): Promise<void> =>
    until(`job ${id}: ${holds}`, async () => holds(await server.ask(`/aem/jobs/${id}`)))
  const untilRunsOn = async (id: string, name: string): Promise<void> => {
    const node = (await nodeOf(name)).id
    await untilJob(id, ({ units }) => units.some((unit: any) => unit.state === 'running' && unit.node === node))
  }
  const submit = (job: object): Promise<{ id: string }> => {
    writeFileSync(join(server.home, 'job.yaml'), JSON.stringify(job))
    return server.json('submit', 'job.yaml')
  }
  /** Starts a job that prefers a machine, and can move to the server. */
  const startOn = async (name: string): Promise<string> => {
    const { id } = await submit({
      where: `Name == "${name}" || Name == "server"`,
      rank: `Name == "${name}" ? 1 : 0`,
      run: ['sleep', '200'],
    })
    onTestFinished(async () => void (await server.run('cancel', id)))
    await untilRunsOn(id, name)
    return id
  }

  beforeAll(async () => {
    ;[server, desk, laptop] = ['server', 'desk', 'laptop'].map(
      (name) => new Machine({ ROOST_NAME: name, ROOST_USER_NAME: `${name}-owner` }),
    ) as [Machine, Machine, Machine]
    const address = `unix:path=${desk.home}/bus`
    desk.env['DBUS_SYSTEM_BUS_ADDRESS'] = address
    const bus = spawn('dbus-daemon', ['--session', '--print-address', `--address=${address}`], { env: desk.env })
    await once(bus.stdout, 'data')
    services.push(
      bus,
      spawn('/usr/bin/python3', ['-m', 'dbusmock', '--system', '-t', 'logind'], { env: desk.env, stdio: 'ignore' }),
    )
    laptop.configure('plugins:\n  aem: { resultBackup: 1KiB }\n')
    await server.up('--availability', 'always')
    const { ticket } = await server.json('invite', '--uses', '2')
    await untilLocks(0)
    ;[deskDaemon] = await Promise.all([
      desk.up('--join', ticket),
      laptop.json('join', ticket, '--availability', 'sometimes'),
    ])
    await server.untilAlive(3)
  })

  afterAll(async () => {
    await laptop.run('down')
    await Promise.all([server.end(), desk.end(), laptop.end()])
    for (const service of services) service.kill()
  })

  test('a suspend is announced before the lock is released, also without gdbus', async () => {
    const bin = join(desk.home, 'bin')
    mkdirSync(bin)
    for (const name of ['dbus-monitor', 'systemd-inhibit', 'cat']) symlinkSync(`/usr/bin/${name}`, join(bin, name))
    const ready = Promise.withResolvers<void>()
    const second = new Logind({ prepare: () => ready.promise, resume: async () => {} }, console, {
      ...desk.env,
      PATH: bin,
    })
    onTestFinished(() => second.stop())
    await untilLocks(2)
    await until('the server knows', async () => {
      emit('Sleep', true)
      return (await nodeOf('desk')).attributes.RoostAvailability.endsWith('away')
    })
    expect((await nodeOf('desk')).availability).toMatchObject({ kind: 'sometimes', isGuessed: true })
    await untilLocks(1)
    ready.resolve()
    await untilLocks(0)
    emit('Sleep', false)
    await untilLocks(2)
    await until('the desk is back', async () => !(await nodeOf('desk')).attributes.Maintenance)
  })

  test('suspend is blocked only if the owner wants that, and only while jobs run', async () => {
    const lock = new WakeLock({ ...desk.env, ROOST_SIGNS_DIR: desk.home })
    onTestFinished(() => lock.release())
    const isBlocked = (): boolean => call(MANAGER, 'ListInhibitors').includes('"block"')
    const busy = { nowMs: 0, unitsCount: 1, isPaused: false }
    await lock.update(busy)
    expect(isBlocked()).toBe(false)
    mkdirSync(join(desk.home, 'etc/roost/stay-awake'), { recursive: true })
    writeFileSync(join(desk.home, `etc/roost/stay-awake/${process.getuid!()}`), '')
    for (const ending of [{ isPaused: true }, { unitsCount: 0, nowMs: 30_000 }]) {
      await lock.update(busy)
      await lock.update({ ...busy, unitsCount: 0, nowMs: 29_000 })
      expect(isBlocked()).toBe(true)
      await lock.update({ ...busy, ...ending })
      await until('the lock is released', () => !isBlocked())
    }
  })

  test("NetworkManager's hook waits only before a suspend, and only until the daemon is ready", async () => {
    const waits = async (env: NodeJS.ProcessEnv = desk.env): Promise<boolean> =>
      (await promisify(execFile)('sh', ['-x', HOOK, 'eth0', 'pre-down'], { env })).stderr.includes('sleep 0.1')
    const setPreparing = (isOn: boolean): string =>
      call('org.freedesktop.DBus.Properties', 'Set', 'ssv', MANAGER, 'PreparingForSleep', 'b', String(isOn))
    await untilLocks(1)
    setPreparing(false)
    expect(await waits()).toBe(false)
    expect(await waits({ DBUS_SYSTEM_BUS_ADDRESS: `unix:path=${desk.home}/no-bus` })).toBe(false)
    // The daemon has not heard the signal, so only the hook's own limit ends this wait.
    setPreparing(true)
    expect(await waits()).toBe(true)
    emit('Sleep', true)
    await untilLocks(0)
    await until('the hook no longer waits', async () => !(await waits()))
    setPreparing(false)
    emit('Sleep', false)
    await untilLocks(1)
    await until('the desk is back', async () => !(await nodeOf('desk')).attributes.Maintenance)
  })

  test('jobs move before a shutdown, and then the machine is away and jobs wait for it', async () => {
    const moving = await startOn('desk')
    emit('Shutdown', true)
    await untilLocks(0)
    await desk.kill(deskDaemon, 'SIGTERM')
    await untilRunsOn(moving, 'server')
    await until('the desk is away', async () => (await nodeOf('desk')).isAway)
    expect((await server.run('nodes')).stdout).toMatch(/desk +away/)
    const { id } = await submit({ where: 'Name == "desk"', run: ['true'] })
    expect((await server.run('why', id)).stdout).toMatch(/1 is away.*away, last seen/s)
    await desk.up()
    await untilJob(id, ({ state }) => state === 'done')
  })

  test("a member's stopped machine leaves with its files, large results and running jobs moved", async () => {
    writeFileSync(join(laptop.home, 'a.txt'), 'data')
    await laptop.json('fs', 'mk', 'lab', '--copies', '1')
    await laptop.json('fs', 'put', 'a.txt', 'lab:/')
    const { id } = await submit({ where: 'Name == "laptop"', run: ['seq', '10000'] })
    await untilJob(id, ({ state }) => state === 'done')
    const moving = await startOn('laptop')
    await laptop.json('run', '--', 'true')
    expect((await laptop.json('down')).unavailable).toEqual([])
    expect(await laptop.run('leave')).toMatchObject({ status: 0, stderr: expect.stringContaining('moving data') })
    await untilRunsOn(moving, 'server')
    expect((await server.run('logs', id)).stdout.split('\n')).toHaveLength(10_001)
    expect(await nodeOf('laptop')).toBeUndefined()
    await laptop.json('join', (await server.json('invite')).ticket)
    await until('the file is readable', async () => (await laptop.run('fs', 'cat', 'lab:/a.txt')).stdout === 'data')
    expect(await laptop.run('run', '--', 'true')).toMatchObject({ status: 0 })
  })

  test('the last machine refuses to take files with it, unless forced', async () => {
    await laptop.json('leave')
    await desk.json('leave')
    expect(await server.run('leave')).toMatchObject({
      status: 7,
      stderr: expect.stringMatching(/last machine.*lab: 1 file/),
    })
    expect((await server.json('leave', '--force')).warnings.join()).toContain('lab: 1 file')
  })
})
