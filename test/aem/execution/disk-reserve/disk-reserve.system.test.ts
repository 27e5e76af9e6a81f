import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, readdirSync, readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until, type Machine } from '../../../support/machine.ts'
import { gridOf } from '../../../support/machines.ts'
import { SmallDisk } from '../../../support/small-disk.ts'

const MIB = 2 ** 20
const ON_LENDER = ['--where', 'Name == "n2"']
const REASON = "filling its machine's disk"
const runaway = (path: string): string => `while head -c 4M /dev/zero >>"${path}"; do sleep 0.02; done`

const disk = SmallDisk.mount(400 * 1_024)

describe.skipIf(!disk)("another member's job on a small disk", () => {
  const machines: Machine[] = []
  let guest: Machine
  let owner: Machine
  const freeMib = (): number => {
    const { bavail, bsize } = statfsSync(disk!.path)
    return (bavail * bsize) / MIB
  }

  beforeAll(async () => {
    execFileSync('mount', ['-o', 'remount,nr_inodes=20000', disk!.path])
    const settings = async () => (machines.length === 1 ? { ROOST_DATA: join(disk!.path, 'data') } : {})
    await gridOf(2, machines, settings, { all: 'plugins: { aem: { cores: 2, dedicated: true } }' })
    ;[guest, owner] = machines as [Machine, Machine]
  })

  afterAll(async () => {
    await owner.run('down')
    await Promise.all(machines.map((machine) => machine.end()))
    disk!.unmount()
  })

  test.each([
    ['its sandbox', runaway('log')],
    ['its cache', runaway('$ROOST_CACHE/model')],
    ['a deleted file', `exec 3>/tmp/a; rm /tmp/a; ${runaway('/dev/fd/3')}`],
    ['one allocation, just before it exits', 'fallocate -l 370M big'],
    ['empty files', 'seq 30000 | xargs touch'],
  ])('fails, and gives the space back, if it fills the disk through %s', async (_how, command) => {
    const outcome = await guest.run('run', ...ON_LENDER, `echo started; ${command}`)
    expect(outcome).toMatchObject({ status: 137, stdout: 'started\n', stderr: expect.stringContaining(REASON) })
    expect(freeMib()).toBeGreaterThan(350)
    expect(statfsSync(disk!.path).ffree).toBeGreaterThan(15_000)
  })

  test.each(['stalled', 'down'])('gives the space back if it has taken all while the daemon was %s', async (how) => {
    const script = 'until [ -e go ]; do sleep 0.1; done; head -c 500M /dev/zero >big; seq 9999 >&2; sleep 600'
    const { id } = await guest.json('run', '--detach', ...ON_LENDER, script)
    await until('the job runs', async () => (await guest.run('exec', id, '--', 'true')).status === 0)
    const { pid } = await owner.ask('/status')
    const [sandbox] = globSync(join(disk!.path, `data/plugins/aem/units/${id}.*/work`))
    process.kill(pid, how === 'down' ? 'SIGKILL' : 'SIGSTOP')
    writeFileSync(join(sandbox!, 'go'), '')
    await until('the disk is full', () => freeMib() === 0)
    if (how === 'down') await owner.json('up', '--detach')
    else process.kill(pid, 'SIGCONT')
    expect(await guest.run('wait', id)).toMatchObject({ status: 137 })
    expect(freeMib()).toBeGreaterThan(350)
  })

  test('gives back the space of its output', async () => {
    const { id } = await guest.json('run', '--detach', ...ON_LENDER, runaway('/dev/stdout'))
    expect(await guest.run('wait', id)).toMatchObject({ status: 137 })
    expect(freeMib()).toBeGreaterThan(350)
  })

  test('stops only the runaway element of an array', async () => {
    const script = `[ $ROOST_ARRAY_INDEX != 20 ] || ${runaway('log')}`
    const { id } = await guest.json('run', '--detach', '--array=1-40', ...ON_LENDER, script)
    await guest.run('wait', id)
    const { groups } = (await guest.json('show', id)).array
    expect(groups.filter(({ state }) => state !== 'done')).toMatchObject([{ state: 'failed', indexes: '20' }])
    expect(freeMib()).toBeGreaterThan(350)
  })

  test("leaves the submitter's folder as it was", async () => {
    const cwd = join(guest.home, 'project')
    mkdirSync(cwd)
    writeFileSync(join(cwd, 'input'), 'mine')
    const outcome = await guest.runWith({ cwd }, 'run', '--here', ...ON_LENDER, runaway('input'))
    expect(outcome).toMatchObject({ status: 137, stderr: expect.stringContaining(REASON) })
    expect(await guest.runWith({ cwd }, 'get', '@last')).toMatchObject({ stderr: expect.stringContaining(REASON) })
    expect(readdirSync(cwd)).toEqual(['input'])
    expect(readFileSync(join(cwd, 'input'), 'utf8')).toBe('mine')
  })

  test("is only suspended while the owner fills the disk, and the owner's jobs still run", async () => {
    // A job that has only just written most of the disk would share the blame.
    const script =
      'head -c 250M /dev/zero >kept; sleep 3; echo written; until [ -e go ]; do sleep 0.1; done; wc -c <kept; rm kept'
    const { id } = await guest.json('run', '--detach', ...ON_LENDER, script)
    await until('the job has written its file', async () => (await guest.run('logs', id)).stdout.includes('written'))
    const download = join(disk!.path, 'download')
    writeFileSync(download, Buffer.alloc(Math.floor(freeMib() - 20) * MIB))
    await until('the job is suspended', async () => (await owner.json('node', 'offer')).suspendedCount === 1)
    expect(await owner.run('run', ...ON_LENDER, 'echo mine')).toMatchObject({ status: 0, stdout: 'mine\n' })
    const { id: next } = await guest.json('run', '--detach', ...ON_LENDER, 'true')
    await expect.poll(async () => (await guest.run('why', next)).stdout, { timeout: 60_000 }).toContain('nearly full')

    rmSync(download)
    await until('the job continues', async () => (await owner.json('node', 'offer')).suspendedCount === 0)
    await guest.run('exec', id, '--', 'touch', 'go')
    expect(await guest.run('wait', id, next)).toMatchObject({ status: 0 })
    expect((await guest.run('logs', id)).stdout).toBe(`written\n${250 * MIB}\n`)
  })
})
