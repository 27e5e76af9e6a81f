import { execFileSync } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { siblingsOf } from '../../../node/config/index.ts'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'
import { PYTHON } from '../../support/python.ts'

describe.skipIf(NO_OWNERS)("a machine in its owner's grid and in a club's", () => {
  let owners: OwnersGrid
  let bob: Owner
  let dave: Owner
  let ledger: string
  /** A job of bob's own grid that takes his whole machine until the file `stop` appears. */
  let blocker: string
  const ON_BOBS = ['--where', 'Name == "bob-pc"']
  const submit = (...args: string[]) => bob.json('submit', '--grids', 'all', ...args)
  const jobFile = (fields = ''): string => bob.write('job.yaml', `{ run: echo hello, ${fields} }`)
  const stateAt = async (owner: Owner, id: string): Promise<string> => (await owner.ask(`/aem/jobs/${id}`)).state
  const untilState = (owner: Owner, id: string, state: string) =>
    until(`${id} is ${state}`, async () => (await stateAt(owner, id)) === state, 30_000)

  beforeAll(async () => {
    owners = new OwnersGrid()
    dave = await owners.user('dave')
    bob = await owners.user('bob')
    const dataDir = join(bob.home, '.local/share/roost')
    delete bob.env['ROOST_DATA']
    Object.defineProperty(bob, 'dataDir', { value: dataDir })
    ledger = (await siblingsOf(dataDir, bob.env))!.directory.replace('roost-0-', `roost-${bob.uid}-`)
    await Promise.all([owners.start(bob, '--grid', 'lab'), dave.up('--grid', 'club')])
    const file = bob.write('blocker.yaml', `run: until test -e ${bob.home}/stop; do sleep 0.3; done`)
    blocker = (await bob.json('submit', '--exclusive', '--time', '1h', file)).id
    await untilState(bob, blocker, 'running')
    expect(existsSync(ledger)).toBe(false)
    await bob.json('join', (await dave.json('invite')).ticket, '--context', 'club', '--port', '0')
    await until(
      'dave sees both nodes',
      async () => (await dave.ask('/find', { where: 'FreeCores >= 0' })).nodes.length === 2,
    )
  })
  afterAll(async () => {
    await owners.end()
    rmSync(ledger, { recursive: true, force: true })
  })

  test('lists both grids, and does not advertise the cores that the other one uses', async () => {
    expect((await bob.run('nodes', '--grids', 'lab,club')).stdout).toMatch(/^GRID .*\ndefault .*\nclub .*\nclub /)
    expect((await bob.json('find', '--grids', 'all', 'FreeCores > 0')).nodes).toMatchObject([
      { grid: 'club', name: 'dave-pc' },
    ])
    expect((await bob.run('ps', '--grids', 'clbu')).stderr).toContain('one of: default, club')
  })

  test('submits once, to the grid that is free, where later commands find the job', async () => {
    const { id, ...choice } = await submit('--key', 'once', jobFile())
    expect(choice).toMatchObject({
      grid: 'club',
      grids: [{}, { estimate: { basis: 'the time limits of the jobs on bob-pc' } }],
    })
    expect((await bob.json('wait', id.slice(0, 10))).jobs).toMatchObject([{ state: 'done' }])
    expect((await bob.run('logs', '@last')).stdout).toBe('hello\n')
    expect(await submit('--key', 'once', jobFile())).toMatchObject({ id, grids: [] })
    expect((await bob.json('ps', '-a', '--grids', 'all')).jobs).toMatchObject([
      { grid: 'default', id: blocker },
      { grid: 'club', id },
    ])
    const { token } = await bob.json('api', 'token', 'create', '--scope', 'jobs')
    const get = async (api: string) =>
      (await fetch(`${api}/v1/jobs/${id}`, { headers: { authorization: `Bearer ${token}` } })).status
    expect(await get((await bob.ask('/status')).api)).toBe(404)
    expect(await get((await bob.json('--context', 'club', 'status')).api)).toBe(403)
  })

  test.skipIf(!existsSync(PYTHON))('does the same from Python', () => {
    execFileSync('cp', ['-R', join(import.meta.dirname, '../../../clients/python/src'), owners.installed])
    const script = `import roost; grids = roost.Grids(); job = grids.run("true"); print(grids.job(job.id).id == grids["club"].job(job.id).id, *grids.find())`
    const [program, ...args] = [...bob.asUser, PYTHON, '-c', script]
    const env = { ...bob.env, PYTHONPATH: join(owners.installed, 'src') }
    expect(execFileSync(program!, args, { env, cwd: bob.home, encoding: 'utf8' })).toBe('True default club\n')
  })

  test("estimates a start from another node's queue, with the other grid's job in it", async () => {
    const { atMs } = await dave.ask('/v1/jobs/estimate', { job: { run: 'true', where: ON_BOBS[1] } })
    expect(Math.abs(atMs - (await bob.ask('/aem/room')).promises[0].untilMs)).toBeLessThan(60_000)
  })

  test('skips a grid that lacks what the job needs, or would refuse it', async () => {
    const skipped = async (fields: string) => (await submit('--dry-run', jobFile(fields))).skippedGrids
    await bob.json('fs', 'mk', 'notes')
    await dave.json('vo', 'quota', 'set', 'bob', '--cores', '1')
    expect(await skipped('volumes: [notes]')).toMatchObject([{ grid: 'club', code: 'VOLUME_NOT_FOUND' }])
    expect(await skipped(`after: ["${blocker}"]`)).toMatchObject([{ grid: 'club', code: 'JOB_NOT_FOUND' }])
    await until(
      'the quota arrives',
      async () => {
        const { stderr } = await bob.run('submit', '--grids', 'all', jobFile(`cores: ${availableParallelism() + 1}`))
        return /grid default: .*; grid club: the job can never start/.test(stderr)
      },
      20_000,
    )
  })

  test("keeps a crashed daemon's cores until its job ends, and names its grid as down", async () => {
    const { id } = await dave.json('submit', ...ON_BOBS, dave.write('job.yaml', `run: test ! -e ${ledger}`))
    await bob.kill(bob.daemon!)
    expect((await bob.json('ps', '--grids', 'all')).skippedGrids).toMatchObject([
      { grid: 'default', code: 'DAEMON_UNREACHABLE' },
    ])
    expect(await bob.run('run', '--grids', 'all', 'echo hello')).toMatchObject({
      stdout: 'hello\n',
      stderr: expect.stringContaining('skipped grid default'),
    })
    expect((await dave.run('why', id)).stdout).toContain('other grids use')
    expect(await stateAt(dave, id)).toBe('queued')
    bob.write('stop', '')
    await untilState(dave, id, 'done')
  })

  test("honours the other grid's reservation", async () => {
    await bob.up()
    const { cores } = (await bob.ask('/aem/room')).capacity
    await bob.json('reserve', 'create', '--cores', String(cores), '--for', '1h')
    expect((await dave.run('reserve', 'create', ...ON_BOBS, '--for', '10m')).stderr).toContain('another grid')
    const { id } = await dave.json('submit', ...ON_BOBS, dave.write('job.yaml', 'run: hostname'))
    expect((await dave.run('why', id)).stdout).toContain('another grid has reserved')
    expect(await stateAt(dave, id)).toBe('queued')
    await bob.json('reserve', 'cancel', '@last')
    await untilState(dave, id, 'done')
  })

  test('pauses and resumes both grids, but leaves a grid that was paused by itself', async () => {
    const pausedAfter = async (line: string): Promise<boolean[]> => {
      await bob.json(...line.split(' '))
      const offers = [await bob.json('node', 'offer'), await bob.json('--context', 'club', 'node', 'offer')]
      return offers.map(({ pause }) => pause !== undefined)
    }
    expect(await pausedAfter('node pause')).toEqual([true, true])
    expect(await pausedAfter('node resume')).toEqual([false, false])
    expect(await pausedAfter('--context club node pause')).toEqual([false, true])
    expect(await pausedAfter('node pause --for 1h')).toEqual([true, true])
    expect(await pausedAfter('node resume')).toEqual([false, true])
    expect(await pausedAfter('--context club node resume')).toEqual([false, false])
  })

  test('names the other grid whenever its owner limits one, until that lends nothing either', async () => {
    const notes = async (line: string): Promise<string> => {
      const { status, stderr } = await bob.run(...line.split(' '))
      expect(status, stderr).toBe(0)
      return stderr
    }
    for (const command of ['offer --cores 1', 'drain', `pause --data ${bob.dataDir}`])
      expect(await notes(`node ${command}`)).toMatch(/still lends to the grid club.*`roost --context club node pause`/)
    expect(await notes('--context club node pause')).toBe('end the pause with `roost --context club node resume`\n')
    await notes('node resume')
    expect(await notes('--context club node drain')).not.toContain('lab')
    expect(await notes('--context club node pause')).toMatch(/grid lab.*`roost --context default node pause`/)
    await notes('node offer --cores 0')
    expect(await notes('--context club node pause')).not.toContain('lab')
    await notes('down')
    expect(await notes('--context club node pause')).toContain('the daemon for the grid lab is down')
  })
})
