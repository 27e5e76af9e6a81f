import { execFileSync, type ChildProcess } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'
import { findFreePort } from '../../support/ports.ts'

describe.skipIf(NO_OWNERS)('a laptop in a grid with one other machine', () => {
  let grid: OwnersGrid
  let alice: Owner
  let bob: Owner
  let laptop: ChildProcess
  const stateOf = async (id: string): Promise<string> => (await alice.ask(`/aem/jobs/${id}`)).state
  const listed = async (): Promise<string[]> => (await alice.ask('/vo/members')).nodes.map(({ name }: any) => name)

  beforeAll(async () => {
    grid = new OwnersGrid()
    alice = await grid.user('alice')
    await grid.start(alice, '--grid', 'lab')
    bob = await grid.user('bob', { node: 'laptop' })
    // With the default data directory, the last test can unset the variable.
    bob.env['ROOST_DATA'] = join(bob.home, '.local/share/roost')
    const { stdout, stderr } = await bob.run('join', '--client', (await alice.json('invite')).ticket)
    expect(stdout, stderr).toContain('it is a client, which lends nothing')
    await bob.json('down')
    laptop = await bob.up()
  })
  afterAll(() => grid.end())

  test('is killed after submitting, and later fetches the logs and results of a job that waited', async () => {
    const { id: blocker } = await alice.json('submit', alice.write('job.yaml', '{ run: hostname, hold: true }'))
    bob.write('project/data.txt', 'from the folder\n')
    bob.env['TOKEN'] = 'twelve chars'
    const script = 'cat data.txt; echo ${#TOKEN} >length.txt'
    const flags = ['--here', '--secret', 'TOKEN', `--dependency=afterok:${blocker}`, '--wrap', script]
    const { stdout, stderr } = await bob.runWith({ cwd: join(bob.home, 'project') }, 'submit', ...flags)
    await bob.kill(laptop)
    expect(stderr).toContain('stored only on alice-pc')
    const id = stdout.trim()

    await alice.json('release', blocker)
    await until('the job ends', async () => (await alice.ask(`/aem/jobs/${id}`)).endedAtMs !== undefined)
    expect(await stateOf(id)).toBe('done')
    expect((await alice.ask('/status')).nodes).toEqual({ alive: 1, suspect: 0, dead: 0, left: 0 })
    expect((await alice.ask('/aem/jobs?all=true')).unreached).toEqual([])

    laptop = await bob.up()
    expect((await bob.run('logs', '@last')).stdout).toContain('from the folder')
    await bob.json('get', id)
    expect(readFileSync(join(bob.home, 'project/length.txt'), 'utf8')).toBe('12\n')
  })

  test('uses a volume without storing any of it or listening for peers', async () => {
    await bob.json('fs', 'mk', 'notes')
    await bob.json('fs', 'put', bob.write('note.txt', 'kept in the grid'), 'notes:/')
    expect((await bob.run('fs', 'cat', 'notes:/note.txt')).stdout).toBe('kept in the grid')

    const { pid, api, addresses } = await bob.ask('/status')
    const token = readFileSync(join(bob.dataDir, 'api.token'), 'utf8').trim()
    const metrics = await (await fetch(`${api}/metrics`, { headers: { authorization: `Bearer ${token}` } })).text()
    for (const name of ['groups_count', 'store_objects_count', 'application_records_count'])
      expect(metrics).toMatch(new RegExp(`${name} 0$`, 'm'))
    const stored = readdirSync(join(bob.dataDir, 'plugins/aem'), { recursive: true, encoding: 'utf8' })
    expect(stored.filter((path) => /^(folders|inputs)\/./.test(path))).toEqual([])
    const [program, ...args] = [...bob.asUser, 'ss', '-Hltnp']
    const listening = execFileSync(program!, args, { encoding: 'utf8' }).split('\n')
    const ports = listening.filter((line) => line.includes(`pid=${pid},`)).map((line) => line.split(/\s+/)[3])
    expect([...addresses, ...ports]).toEqual([new URL(api).host])
    expect((await bob.run('node', 'label', 'a=1')).stderr).toContain('this machine is a client')
  })

  test('runs a job with a forwarded port, and a command inside it', async () => {
    const [local, remote] = [await findFreePort(), await findFreePort()]
    const server = `$s = IO::Socket::INET->new(LocalAddr => "127.0.0.1:${remote}", Listen => 5, ReuseAddr => 1) or die;
      while ($c = $s->accept) { while (<$c>) { last if /^\\r/ } print $c "HTTP/1.0 200 OK\\r\\n\\r\\nserved"; close $c }`
    const running = bob.run('run', '--port', `${local}:${remote}`, '--', 'perl', '-MIO::Socket::INET', '-e', server)
    const get = (): Promise<string> => fetch(`http://127.0.0.1:${local}`).then((response) => response.text())
    await until('the port is forwarded', async () => (await get().catch(() => '')) === 'served')
    expect((await bob.run('exec', '@last', '--', 'echo', 'inside')).stdout).toBe('inside\n')
    await bob.json('cancel', '@last')
    await running
  })

  test('invites someone, who joins while it is closed and then leaves the roster', async () => {
    await alice.json('vo', 'inviters', 'add', 'bob')
    await until('bob may invite', async () => (await bob.ask('/vo/permissions')).invite === undefined)
    const { ticket } = await bob.json('invite')
    await bob.kill(laptop)
    const carol = await grid.user('carol')
    await grid.start(carol, '--join', ticket)
    expect(await listed()).toContain('carol-pc')
    await carol.json('leave')
    await until('the roster drops the machine', async () => !(await listed()).includes('carol-pc'))
    laptop = await bob.up()
  })

  test("joins a second grid as a node, whose jobs cannot read either grid's keys", async () => {
    const dave = await grid.user('dave')
    await dave.up('--grid', 'club')
    const first = bob.dataDir
    delete bob.env['ROOST_DATA']
    const { ticket } = await dave.json('invite')
    expect(await bob.run('join', ticket)).toMatchObject({ status: 7, stderr: expect.stringContaining('--context') })
    const { dataDir } = await bob.json('join', ticket, '--context', 'club', '--port', '0')
    await bob.json('context', 'use', 'club')
    expect((await bob.json('context', 'list')).contexts).toMatchObject([
      { name: 'default', grid: { name: 'lab' }, isClient: true, isRunning: true, isCurrent: false, dataDir: first },
      { name: 'club', grid: { name: 'club' }, isClient: false, isRunning: true, isCurrent: true, dataDir },
    ])
    expect((await bob.run('show', '@last')).stderr).toContain('@last is not set')
    expect((await bob.json('--context', 'lab', 'show', '@last')).state).toBe('cancelled')

    const keys = [join(first, 'node.key'), join(dataDir, 'node.key'), join(bob.userDir, 'user.key')]
    const script = `for key in ${keys.join(' ')}; do test -e $key && echo visible || echo hidden; done`
    await until(
      'dave sees the new node',
      async () => (await dave.ask('/find', { where: 'Name == "laptop" && Volumes == true' })).nodes.length === 1,
    )
    expect((await dave.run('run', '--where', 'Name == "laptop"', script)).stdout).toBe('hidden\n'.repeat(3))

    await bob.json('leave')
    expect(await bob.json('context', 'remove', 'club')).toMatchObject({ current: 'default' })
    expect((await bob.json('status')).grid.name).toBe('lab')
  })
})
