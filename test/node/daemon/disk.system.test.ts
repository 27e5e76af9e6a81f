import {
  closeSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Level } from 'level'
import { DaemonClient } from '../../support/daemon.ts'
import { Machine, until } from '../../support/machine.ts'
import { NO_MOUNT, SmallDisk } from '../../support/small-disk.ts'

/** Tests real daemons on full, unwritable and corrupt disks. */

function machineOn(settings: Readonly<Record<string, string>> = {}): Machine {
  const machine = new Machine(settings)
  onTestFinished(() => machine.end())
  return machine
}

function smallDisk(kib: number): SmallDisk | undefined {
  const disk = SmallDisk.mount(kib)
  if (disk) onTestFinished(() => disk.unmount())
  return disk
}

/** Expects an error line with its code and a hint line, without a stack trace. */
function clearly(code: string): unknown {
  return expect.stringMatching(new RegExp(`^roost: [^\\n]+\\(${code}[^\\n]*\\)\\n[^\\n]+\\n$`))
}

describe('a full disk', () => {
  test('is reported at start-up, and the daemon starts once space is freed', async (context) => {
    const disk = smallDisk(1_024)
    if (disk === undefined) return context.skip(NO_MOUNT)
    const machine = machineOn({ ROOST_DATA: join(disk.path, 'data') })
    disk.fill()
    for (const args of [['up'], ['up', '--detach']])
      expect(await machine.run(...args)).toMatchObject({
        status: 1,
        stdout: '',
        stderr: expect.stringContaining('DISK_FULL'),
      })
    expect((await machine.run('doctor')).stdout).toContain('free some space')
    disk.free()
    await machine.up()
  })

  test('rejects new jobs, keeps acknowledged ones across kill -9, and recovers once space is freed', async (context) => {
    const disk = smallDisk(4_096)
    if (disk === undefined) return context.skip(NO_MOUNT)
    const machine = machineOn({ ROOST_DATA: join(disk.path, 'data') })
    const daemon = new DaemonClient(machine)
    const file = join(machine.home, 'job.yaml')
    writeFileSync(file, 'run: echo hi\n')
    // A detached daemon also writes its log to the full disk.
    await machine.json('up', '--detach')
    onTestFinished(async () => void (await machine.run('down')))
    const { pid } = await daemon.status()
    const acknowledged: string[] = []
    const submit = async (): Promise<boolean> => {
      const { status, stdout, stderr } = await machine.run('submit', file)
      if (status === 0) acknowledged.push(stdout.trim())
      else expect({ status, stderr }).toEqual({ status: 1, stderr: clearly('DISK_FULL') })
      return status === 0
    }
    await submit()
    await until('the first is done', async () => (await daemon.job(acknowledged[0]!)).state === 'done')
    // Emptying the audit journal later would free a block.
    await until('the audit journal is empty', () =>
      globSync(join(machine.dataDir, 'audit/*/journal')).every((journal) => statSync(journal).size === 0),
    )
    disk.fill()
    // A few submissions may still fit into an already allocated block.
    await until('jobs are refused', async () => !(await submit()))
    for (const command of [['ps', '--all'], ['nodes'], ['find', 'true'], ['doctor'], ['show', acknowledged[0]!]])
      expect([command, (await machine.run(...command)).status]).toEqual([command, command[0] === 'doctor' ? 1 : 0])
    expect(await submit()).toBe(false)

    disk.free()
    await until('jobs are accepted again', submit)
    for (let count = 0; count < 3; count++) expect(await submit()).toBe(true)
    expect((await daemon.status()).pid).toBe(pid)
    // Every acknowledged job either succeeds or reports that its unit ran out of space.
    const ended: { readonly id: string; readonly state: string; readonly reason?: string }[] = []
    for (const id of acknowledged) {
      await until(`${id} has ended`, async () => ['done', 'failed'].includes((await daemon.job(id)).state))
      ended.push(await daemon.job(id))
    }
    for (const { state, reason } of ended) if (state !== 'done') expect(reason).toContain('ENOSPC')
    for (const index of [0, -1, -2, -3]) expect(ended.at(index)!.state).toBe('done')

    process.kill(pid, 'SIGKILL')
    await machine.json('up', '--detach')
    for (const { id, state } of ended) expect(await daemon.job(id)).toMatchObject({ id, state })
  })

  test('keeps jobs off the machine, and says so, until space is freed', async (context) => {
    const disk = smallDisk(16_384)
    if (disk === undefined) return context.skip(NO_MOUNT)
    const [other, full] = [machineOn(), machineOn({ ROOST_NAME: 'full', ROOST_DATA: join(disk.path, 'data') })]
    other.configure('plugins: { aem: { copies: 1 } }')
    await other.up()
    await full.up('--join', (await other.json('invite')).ticket)
    await other.untilAlive(2)
    disk.fill()
    // A job's reason comes from the gossiped descriptor, and is rewritten only once a minute.
    await expect.poll(async () => JSON.stringify(await other.ask('/nodes'))).toContain('disk is full')
    writeFileSync(join(other.home, 'job.json'), JSON.stringify({ run: 'true', where: 'Name == "full"' }))
    const { id } = await other.json('submit', 'job.json')
    await expect.poll(async () => (await other.run('why', id)).stdout).toContain('disk is full')
    expect((await full.run('status')).stdout).toMatch(/^work +the node's disk is full/m)
    await until('the reason names the disk', async () =>
      (await other.ask(`/aem/jobs/${id}`)).reason.includes('disk is full'),
    )
    expect(await other.run('run', '--rank', 'Name == "full"', '--', 'echo', 'well')).toMatchObject({ stdout: 'well\n' })
    disk.free()
    await until('the job is done', async () => (await other.ask(`/aem/jobs/${id}`)).state === 'done')
  })

  test('is named as what holds up a running job', async (context) => {
    const disk = smallDisk(16_384)
    if (disk === undefined) return context.skip(NO_MOUNT)
    const machine = machineOn({ ROOST_DATA: join(disk.path, 'data') })
    await machine.up()
    const { id } = await machine.json('run', '--detach', '--', 'sleep', '600')
    await until('the job runs', async () => (await machine.ask(`/aem/jobs/${id}`)).state === 'running')
    disk.fill()
    expect((await machine.run('why', id)).stdout).toMatch(/full\s+disk/)
    disk.free()
    expect((await machine.run('why', id)).stdout).not.toContain('disk')
    await machine.json('cancel', id)
  })

  test('does not keep a job from being cancelled, if the machine had room when it started', async (context) => {
    const disk = smallDisk(65_536)
    if (disk === undefined) return context.skip(NO_MOUNT)
    const [other, full] = [machineOn(), machineOn({ ROOST_NAME: 'full', ROOST_DATA: join(disk.path, 'data') })]
    await other.up()
    await full.up('--join', (await other.json('invite')).ticket)
    await other.untilAlive(2)
    const start = (): Promise<{ id: string }> =>
      other.json('run', '--detach', '--where', 'Name == "full"', '--env', `PAD=${'x'.repeat(8_000)}`, 'sleep 600')
    const { id } = await start()
    const stateOf = async (job: string): Promise<string> => (await other.ask(`/aem/jobs/${job}`)).state
    await until('the job runs', async () => (await stateOf(id)) === 'running')
    await until('the worker has a replica of the job log', async () =>
      (await full.ask('/node/replicas', {})).replicas.some((one: { id: string }) => one.id.startsWith('jobs.')),
    )
    disk.fill()
    // These submissions need more than the rest of the last block of the replica's log.
    for (const waiting of [await start(), await start()]) await other.json('cancel', waiting.id)
    await other.json('cancel', id)
    await until('the job is cancelled', async () => (await stateOf(id)) === 'cancelled')
    expect((await full.run('doctor')).stdout).not.toContain('replica of')
  })

  test('does not keep the owner from taking the machine back', async (context) => {
    const disk = smallDisk(16_384)
    if (disk === undefined) return context.skip(NO_MOUNT)
    const machine = machineOn({ ROOST_DATA: join(disk.path, 'data') })
    await machine.up()
    const pidFile = join(machine.home, 'pid')
    writeFileSync(join(machine.home, 'job.json'), JSON.stringify({ run: `echo $$ >${pidFile}; exec sleep 600` }))
    writeFileSync(join(machine.home, 'held.json'), JSON.stringify({ run: 'true', where: 'Name == "absent"' }))
    const { id } = await machine.json('submit', 'job.json')
    await until('the job runs', () => existsSync(pidFile) && statSync(pidFile).size > 0)
    const stat = `/proc/${Number(readFileSync(pidFile))}/stat`
    const isSuspended = async (): Promise<boolean> => (await machine.json('node', 'offer')).suspendedCount === 1
    await until('the database takes no more writes', async () => {
      disk.fill()
      return (await machine.run('submit', 'held.json')).status !== 0
    })

    const { warnings } = await machine.json('node', 'offer', '--when', 'Hour < 0')
    expect(warnings).toContainEqual(expect.stringContaining('not saved'))
    expect(await isSuspended()).toBe(true)
    expect(readFileSync(stat, 'utf8')).toContain(') T ')
    await machine.json('node', 'offer', '--when', 'always')
    expect(readFileSync(stat, 'utf8')).not.toContain(') T ')
    expect((await machine.run('node', 'pause', '--move-after', '0')).stderr).toContain('not saved')
    await until('the job is gone', () => !existsSync(stat))

    disk.free()
    await until('the pause is saved', () => existsSync(join(machine.dataDir, 'offer.json')))
    await until('the job waits for another machine', async () => {
      return (await machine.ask(`/aem/jobs/${id}`)).state === 'queued'
    })
  })

  test('fails the unit that filled it, but not the daemon', async (context) => {
    const disk = smallDisk(4_096)
    if (disk === undefined) return context.skip(NO_MOUNT)
    const machine = machineOn({ ROOST_DATA: join(disk.path, 'data') })
    const daemon = new DaemonClient(machine)
    await machine.up()
    const run = await machine.run('run', '--', 'sh', '-c', 'cat /dev/zero > big || { rm big; exit 3; }')
    expect(run.status).toBe(3)
    expect(await daemon.isUp()).toBe(true)
    expect((await machine.run('run', '--', 'echo', 'well')).stdout).toBe('well\n')
  })
})

describe('an unwritable data directory', () => {
  test('on a read-only disk is reported and left unchanged', async (context) => {
    const disk = smallDisk(2_048)
    if (disk === undefined) return context.skip(NO_MOUNT)
    const machine = machineOn({ ROOST_DATA: join(disk.path, 'data') })
    const daemon = await machine.up()
    await machine.kill(daemon, 'SIGTERM')
    disk.makeReadOnly(true)
    expect(await machine.run('up')).toMatchObject({ status: 1, stderr: clearly('DIRECTORY_UNWRITABLE') })
    disk.makeReadOnly(false)
    await machine.up()
  })

  test.each(['db', 'vo', 'node.key', 'roost.sock', 'api.token'])(
    'is reported if %s has the wrong file type',
    async (name) => {
      const machine = machineOn()
      const path = join(machine.dataDir, name)
      mkdirSync(machine.dataDir, { mode: 0o700 })
      // Put a file where a directory belongs, or the reverse.
      if (name.includes('.')) mkdirSync(join(path, 'in-the-way'), { recursive: true })
      else writeFileSync(path, 'in the way')
      const { status, stderr } = await machine.run('up')
      expect({ status, stderr: stderr.split('\n').filter((line) => !line.startsWith('{')) }).toEqual({
        status: 1,
        stderr: [
          expect.stringMatching(/^roost: .*\((DIRECTORY_UNWRITABLE|STORE_FAILED|KEY_INVALID).*\)$/),
          expect.stringMatching(/./),
          '',
        ],
      })
    },
  )
})

describe('damage', () => {
  /** The data of a daemon that has created a grid, set a label and run a job. */
  let pristine: Machine
  beforeAll(async () => {
    pristine = new Machine()
    const daemon = await pristine.up()
    await pristine.run('node', 'label', 'colour=red')
    await pristine.run('run', '--', 'true')
    await pristine.kill(daemon, 'SIGTERM')
  })
  afterAll(() => pristine.end())

  /** Returns a machine with a copy of the data for a test to corrupt. */
  function startedOnce(): Machine {
    const machine = machineOn()
    cpSync(pristine.home, machine.home, { recursive: true })
    return machine
  }

  function flip(path: string): void {
    const bytes = readFileSync(path)
    for (let at = 0; at < bytes.length; at += Math.max(1, Math.floor(bytes.length / 8))) bytes[at]! ^= 0x55
    const file = openSync(path, 'r+')
    writeSync(file, bytes)
    closeSync(file)
  }

  /** Starts the daemon in the foreground. It must either run or print an error and a hint. */
  async function startsOrReports(machine: Machine): Promise<'runs' | string> {
    try {
      const daemon = await machine.up()
      await machine.kill(daemon, 'SIGTERM')
      return 'runs'
    } catch (error) {
      const lines = (error as Error).message.split('\n').filter((line) => line !== '' && !line.startsWith('{'))
      const [ended, what, hint, ...more] = lines
      expect(ended).toMatch(/^the daemon exited with status [1-7]:$/)
      expect(what).toMatch(/^roost: .+\([A-Z_]+/)
      expect(hint).toMatch(/\S/)
      expect(more).toEqual([])
      return /\(([A-Z_]{3,})[^()]*\)$/.exec(what!)![1]!
    }
  }

  test.each([
    ['node.key', /^KEY_|^CREDENTIAL_INVALID$/],
    ['vo/node.crt', /^CREDENTIAL_INVALID$/],
    ['vo/authority.crt', /^CREDENTIAL_INVALID$/],
    ['vo/grid.json', /^CREDENTIAL_INVALID$/],
    ['vo/authority.key', /^KEY_|^CREDENTIAL_INVALID$/],
  ])('to %s is reported, and the file is left unchanged', async (name, codes) => {
    const machine = startedOnce()
    const path = join(machine.dataDir, name)
    flip(path)
    const damaged = readFileSync(path)
    expect(await startsOrReports(machine)).toMatch(codes)
    expect(readFileSync(path)).toEqual(damaged)
  })

  test.each(['db', 'plugins/aem/database'])(
    'to the files in %s is reported or harmless, and nothing is deleted',
    async (name) => {
      for (const kind of [/^CURRENT$/, /^MANIFEST/, /\.log$|\.ldb$/]) {
        const machine = startedOnce()
        const directory = join(machine.dataDir, name)
        const files = readdirSync(directory).filter((file) => kind.test(file))
        for (const file of files) flip(join(directory, file))
        const outcome = await startsOrReports(machine)
        expect(outcome).toMatch(/^(runs|STORE_FAILED)$/)
      }
    },
  )

  test('to the saved discovery state loses only that state', async () => {
    const machine = startedOnce()
    const db = new Level<string, Uint8Array>(join(machine.dataDir, 'db'), { valueEncoding: 'view' })
    await db.open()
    const keys = await db.keys().all()
    expect(keys).toEqual(expect.arrayContaining(['!node!discovery', '!node!labels']))
    for (const key of keys) await db.put(key, Uint8Array.of(0x9f, 0xff, 1, 2, 3, key.length))
    for (const key of ['!node!discovery', '!node!labels']) await db.put(key, Uint8Array.of(0xa1, 0x61, 0x61, 0x01))
    await db.close()
    const daemon = new DaemonClient(machine)
    await machine.up()
    expect(await daemon.names('alive')).toHaveLength(1)
    expect((await machine.json('invite')).ticket).toEqual(expect.any(String))
    expect((await machine.run('node', 'label', 'colour=blue')).status).toBe(0)
    expect((await machine.json('find', 'colour == "blue"')).nodes).toHaveLength(1)
  })
})
