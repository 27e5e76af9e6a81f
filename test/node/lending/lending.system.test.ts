import { randomBytes } from 'node:crypto'
import { availableParallelism, getPriority } from 'node:os'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readProcesses, readProcessFile } from '../../../aem/execution/metering/index.ts'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'

describe.skipIf(NO_OWNERS)("bob lends his machine to alice's jobs", () => {
  let grid: OwnersGrid
  let alice: Owner
  let bob: Owner
  let joined: string
  let job: string

  const text = async (owner: Owner, ...args: string[]): Promise<string> => (await owner.run(...args)).stdout
  const offer = (...flags: string[]): Promise<any> => bob.json('node', 'offer', ...flags)
  /** Returns the /proc status of the job's program on a machine, or an empty string. */
  const programOn = ({ uid }: Owner): string =>
    readProcesses()
      .filter(({ pid }) => readProcessFile(pid, 'cmdline')?.replaceAll('\0', ' ') === 'sleep 9876 ')
      .map(({ pid }) => readProcessFile(pid, 'status') ?? '')
      .find((status) => status.includes(`Uid:\t${uid}\t`)) ?? ''
  const untilAliceSees = (holds: (attributes: any) => boolean): Promise<void> =>
    until("alice sees the state of bob's machine", async () =>
      (await alice.ask('/nodes')).nodes.some((node: any) => node.name === 'bob-pc' && holds(node.attributes)),
    )

  beforeAll(async () => {
    grid = new OwnersGrid()
    alice = await grid.user('alice', { config: 'plugins: { aem: { copies: 1, lease: 10m }, xfs: { store: 0 } }\n' })
    await grid.start(alice, '--cores', '0')
    bob = await grid.user('bob')
    const limits = ['--cores', '1', '--memory', '200MiB', '--gpus', '1', '--disk', '20MiB', '--when', 'Hour > 23']
    joined = await text(bob, 'join', (await alice.json('invite')).ticket, ...limits)
    await untilAliceSees(({ JobCores, Maintenance }) => JobCores === 1 && /outside its hours/.test(Maintenance))
  })
  afterAll(() => grid.end())

  test('join prints the offer, and nothing runs outside its hours', async () => {
    expect(joined).toMatch(/it lends 1 of \d+ cores, 200 MiB of memory, .*20.0 MiB of disk, when Hour > 23/)
    const file = alice.write('job.yaml', 'run: cat state; echo saved >state; exec sleep 9876\ncheckpoint: true\n')
    job = (await alice.json('submit', file)).id
    expect(await text(alice, 'nodes')).toMatch(/bob-pc .* 1 core, 200 MiB +paused outside its hours/)
    await until('why names the pause', async () => (await text(alice, 'why', job)).includes('paused outside its hours'))
    expect(programOn(bob)).toBe('')
  })

  test('a job runs on the lent processors, which change with the offer', async () => {
    await offer('--when', 'Battery >= 0 && OwnerCpuLoad >= 0')
    await until(
      'the job runs',
      async () => programOn(bob) !== '' && (await alice.json('show', job)).state === 'running',
    )
    const hasOneProcessor = (): boolean => /Cpus_allowed_list:\t\d+\n/.test(programOn(bob))
    expect(hasOneProcessor()).toBe(true)
    await offer('--cores', 'all', '--when', 'always')
    expect(hasOneProcessor() && availableParallelism() > 1).toBe(false)
    expect((await offer('--cores', '1')).resources.cores).toMatchObject({ used: 1, enforcedBy: 'CPU affinity' })
    expect(hasOneProcessor()).toBe(true)
  })

  test('a pause suspends the job until bob ends it, even across a restart', async () => {
    expect(await text(bob, 'node', 'pause', '--move-after', '1h')).toContain('1 suspended')
    // A process stops only when the kernel next schedules it.
    await expect.poll(() => programOn(bob)).toContain('(stopped)')
    await untilAliceSees(({ Maintenance }) => Maintenance === 'paused by its owner')
    for (const command of [['resume', job], ['show', job], ['why', job], ['ps']])
      expect(await text(alice, ...command)).toContain('suspended because bob-pc is paused by its owner')
    expect((await alice.run('exec', job, '--', 'true')).stderr).toContain('needs the machine')
    expect((await bob.run('down')).stderr).toContain('its jobs stay suspended')
    await grid.start(bob)
    expect(await text(bob, 'status')).toContain('paused by its owner')
    expect(programOn(bob)).toContain('(stopped)')
    expect((await bob.json('node', 'resume')).offer.cores).toBe(1)
    expect(programOn(bob)).toMatch(/\((sleeping|running)\)/)
  })

  test('a long pause moves the job with its checkpoint', async () => {
    await alice.json('node', 'offer', '--reset')
    await bob.json('node', 'pause', '--for', '2h')
    await until('the job has moved', () => programOn(alice) !== '' && programOn(bob) === '')
    await until('it has found its state', async () => (await text(alice, 'logs', job)).includes('saved'))
    await alice.json('cancel', job)
    await bob.json('node', 'resume')
  })

  test('an admin cordons a machine that is down, and cannot end its pause', async () => {
    expect((await bob.run('node', 'cordon', 'alice-pc')).stderr).toContain('DENIED')
    await bob.json('down')
    await alice.json('node', 'cordon', 'bob-pc', '--reason', 'faulty fan')
    bob.env['ROOST_DEDICATED'] = 'false'
    await grid.start(bob)
    await untilAliceSees(({ Maintenance }) => Maintenance === 'cordoned by an admin: faulty fan')
    expect((await bob.run('node', 'undrain')).stderr).toContain('ask an admin')
    await bob.json('node', 'pause')
    await alice.json('node', 'uncordon', 'bob-pc')
    await until('the cordon has ended', async () => (await bob.ask('/status')).maintenance.length === 0)
    expect((await bob.ask('/status')).pause.reason).toBe('paused by its owner')
    await bob.json('node', 'resume')
    expect(await text(alice, 'vo', 'audit', '--action', 'vo.uncordon')).toMatch(/alice.*bob-pc/)
  })

  test("alice's job and her exec session yield to bob, but the shim and bob's job do not", async () => {
    const probe = 'echo $(nice) $(cut -d" " -f41 /proc/self/stat) $(cat /proc/self/oom_score_adj) $(ionice)'
    const where = 'Name == "bob-pc"'
    const file = alice.write('guest.yaml', JSON.stringify({ run: `${probe}; setsid -w sleep 9876`, where }))
    await offer('--cores', 'all')
    job = (await alice.json('submit', file)).id
    await until('the job runs', () => programOn(bob) !== '')
    await expect.poll(() => text(alice, 'logs', job)).toBe('19 5 1000 idle\n')
    expect(await text(alice, 'exec', job, '--', 'sh', '-c', probe)).toBe('19 5 1000 idle\n')
    const program = /^Pid:\t(\d+)/m.exec(programOn(bob))![1]!
    await until('its new session is lowered', () => !readProcessFile(program, 'autogroup')?.includes('nice 0'))
    const shims = readProcesses().filter(({ pid }) =>
      readProcessFile(pid, 'cmdline')?.startsWith(`roost-shim ${bob.home}`),
    )
    expect(new Set(shims.map(({ nice }) => nice))).toEqual(new Set([getPriority()]))
    for (const { pid } of shims) expect(readProcessFile(pid, 'autogroup') ?? '').not.toContain('nice 19')

    const { readings } = await offer('--when', 'IdleMinutes > 1e9', '--when-for', 'others')
    expect(readings.IdleMinutes).toBeGreaterThanOrEqual(0)
    expect(await text(bob, 'run', '--where', where, probe)).toMatch(new RegExp(`^${getPriority()} 0 `))
    expect(programOn(bob)).toContain('(stopped)')
    await expect.poll(() => text(alice, 'why', job)).toMatch(/suspended because .* for other members/)
    await offer('--when', 'always')
  })

  test("bob sees alice's job and evicts it", async () => {
    expect(await text(bob, 'node', 'jobs')).toMatch(new RegExp(`${job.slice(0, 10)} +alice`))
    expect(await text(bob, 'node', 'evict', job.slice(0, 10))).toContain('is evicted until')
    await until('the job waits', async () => (await text(alice, 'why', job)).includes('has evicted this job'))
    expect(programOn(bob)).toBe('')
    const { events } = await alice.json('show', job)
    expect(events.filter(({ type }: any) => type === 'retrying')).toMatchObject([{ cause: 'preemption' }])
    expect(await text(bob, 'vo', 'audit', '--action', 'node.evict')).toContain(job.slice(0, 10))
    await alice.json('cancel', job)
    await bob.json('down')
    bob.env['ROOST_DEDICATED'] = 'true'
    await grid.start(bob)
  })

  test('the file store stays within the disk limit', async () => {
    await until(
      "alice finds bob's store",
      async () => (await alice.ask('/find', { where: 'FreeStore > 0' })).nodes.length > 0,
    )
    await alice.json('fs', 'mk', 'data', '--copies', '1')
    await alice.json('fs', 'put', alice.write('file', randomBytes(4 * 2 ** 20)), 'data:/file')
    const store = async (): Promise<any> => (await bob.ask('/nodes/bob-pc')).attributes
    expect((await store()).FreeStore).toBeLessThanOrEqual(12 * 2 ** 20)
    expect((await offer('--disk', '2MiB')).warnings).toContainEqual(expect.stringContaining('over its limit'))
    expect(await store()).toMatchObject({ FreeStore: 0, StoreLeaves: true })
    await offer('--disk', '20MiB')
  })

  test("a member's cache that outgrows the lent disk is emptied, and the job continues", async () => {
    const script = 'cd "$ROOST_CACHE"; head -c 30000000 /dev/urandom >big; while [ -e big ]; do sleep 1; done; sleep 2'
    const { status, stderr } = await alice.run('run', '--where', 'Name == "bob-pc"', '--', 'sh', '-c', script)
    expect(stderr).toContain('$ROOST_CACHE was emptied')
    expect(status).toBe(0)
  })

  test.each([
    ['memory', `perl -e '$x = "x"; $x x= 3e8; sleep 600'`],
    ['disk', 'head -c 30000000 /dev/urandom >big; sleep 600'],
  ])('a job that outgrows the lent %s is killed', async (resource, script) => {
    const { status, stderr } = await alice.run('run', '--where', 'Name == "bob-pc"', '--', 'sh', '-c', script)
    expect(stderr).toContain(`of ${resource} to lend`)
    expect(status).toBe(137)
    expect([...alice.uncaught, ...bob.uncaught]).toEqual([])
  })
})
