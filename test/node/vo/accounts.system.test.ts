import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { socketFetch } from '../../../node/client/index.ts'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner, type OwnerOptions } from '../../support/owners.ts'

describe.skipIf(NO_OWNERS)('one person on several machines, and several people on one', { timeout: 240_000 }, () => {
  let grid: OwnersGrid
  let settings: { ROOST_SHARED_DIR: string }
  let alice: Owner, laptop: Owner, carol: Owner, kiosk: Owner

  async function ok(user: Owner, ...args: string[]): Promise<string> {
    const { status, stdout, stderr } = await user.run(...args)
    expect(status, `${args.join(' ')}: ${stderr}`).toBe(0)
    return stdout
  }

  async function refused(user: Owner, reason: string, ...args: string[]): Promise<void> {
    const { status, stderr } = await user.run(...args)
    expect(stderr, args.join(' ')).toContain(reason)
    expect(status).not.toBe(0)
  }

  function jobOnFirst(user: Owner, fields: object): string {
    return user.write('job.yaml', JSON.stringify({ where: 'Name == "alice-pc"', ...fields }))
  }

  function untilServed(owner: Owner, volume: string): Promise<void> {
    return until(
      `${owner.name} reaches volume ${volume}`,
      async () => (await owner.ask(`/xfs/volumes/${volume}`).catch(() => ({}))).name === volume,
    )
  }

  /** Waits until every daemon knows of this many active sessions and credentials of a member. */
  function untilActive(member: string, count: number): Promise<void> {
    return grid.untilAll(`${member} has ${count} active keys`, async (owner) => {
      const { sessions = [], credentials = [] } = await owner.ask(`/vo/sessions?member=${member}`).catch(() => ({}))
      return [...sessions, ...credentials].filter(({ state }) => state === 'active').length === count
    })
  }

  /** Gives a user an SSH key and registers it. Returns the private key and the grid's address. */
  async function addSshKey(user: Owner): Promise<{ key: Buffer; address: string }> {
    const file = join(grid.installed, `${user.name}.ssh`)
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', file])
    user.write('.ssh/id_ed25519', readFileSync(file), 0o600)
    return { key: readFileSync(file), address: (await user.json('vo', 'ssh-key', 'add')).address }
  }

  beforeAll(async () => {
    grid = new OwnersGrid()
    settings = { ROOST_SHARED_DIR: mkdtempSync(join(tmpdir(), 'sockets-')) }
    chmodSync(settings.ROOST_SHARED_DIR, 0o1777)
    alice = await grid.add('alice', { settings })
    laptop = await grid.add('al', { settings, node: 'laptop', invite: ['--self'] })
    carol = await grid.user('carol', { settings })
    kiosk = await grid.user('kiosk', { settings })
    await untilActive('alice', 2)
  }, 240_000)

  afterAll(async () => {
    await grid.end()
    rmSync(settings.ROOST_SHARED_DIR, { recursive: true })
  })

  test("a second machine is the same member, and controls the first one's jobs and volumes", async () => {
    const { members, nodes } = await laptop.ask('/vo/members')
    expect(members).toMatchObject([{ name: 'alice' }])
    expect(nodes.map(({ owners }: any) => owners)).toEqual([[members[0].id], [members[0].id]])
    expect(await ok(laptop, 'vo', 'sessions')).toMatch(
      /alice-pc .* active, admin .*\nlaptop .* current .*ticket from alice-pc/,
    )
    const { id } = await alice.json('submit', jobOnFirst(alice, { run: 'sleep 600' }))
    await until('the laptop lists the job', async () => (await laptop.run('ps')).stdout.includes('sleep'))
    await ok(laptop, 'cancel', id)

    await ok(laptop, 'fs', 'mk', 'notes', '--copies', '1', '--shared')
    await ok(laptop, 'fs', 'put', laptop.write('note', 'mine\n', 0o600), 'notes:/note')
    await untilServed(alice, 'notes')
    await ok(alice, 'fs', 'chmod', '600', 'notes:/note')
    const job = jobOnFirst(laptop, { run: 'grep mine note', stage: { from: { note: 'notes:/note' } } })
    await ok(laptop, 'submit', '--wait', job)
  })

  test('another Unix user joins through a shared daemon, once they name its owner', async () => {
    const { socket } = await laptop.json('node', 'guests', 'on')
    const anonymous = socketFetch(socket, { signal: new AbortController().signal, unreachableHint: '' })
    await expect(anonymous('/status')).rejects.toMatchObject({ code: 'DENIED' })
    const { ticket } = await alice.json('invite')
    await refused(carol, 'add --via al', 'vo', 'login', ticket)
    expect(await ok(carol, 'join', ticket, '--via', 'al')).toContain('as carol, through the daemon of al')
    await untilActive('carol', 1)
    expect(readdirSync(carol.dataDir)).toEqual(['shared-daemon.json'])
    expect((await alice.ask('/vo/members')).nodes.map(({ owners }: any) => owners.length)).toEqual([1, 1])
    carol.write('project/input', 'from carol\n')
    const ran = await carol.runWith({ cwd: join(carol.home, 'project') }, 'run', '--here', '--', 'cat', 'input')
    expect(ran.stdout, ran.stderr).toBe('from carol\n')
  })

  test("a guest has none of the owner's rights, volumes, keys or files", async () => {
    await refused(carol, 'DENIED', 'down')
    await refused(carol, 'DENIED', 'vo', 'role', 'carol', 'admin')
    await refused(carol, 'DENIED', 'vo', 'logout', 'laptop', '--member', 'alice')
    await refused(carol, 'EACCES', 'fs', 'cat', 'notes:/note')
    await ok(laptop, 'fs', 'mk', 'vault', '--copies', '1', '--encrypted', '--shared')
    await ok(laptop, 'fs', 'put', laptop.write('public', 'readable\n'), 'vault:/public')
    await refused(carol, 'KEY_REQUIRED', 'fs', 'cat', 'vault:/public')

    await ok(carol, 'fs', 'mk', 'hers', '--copies', '1')
    const url = `file://${laptop.home}/note`
    await refused(carol, 'copies only between volumes', 'fs', 'cp', url, 'hers:/note')
    const job = jobOnFirst(carol, { run: 'cat note', stage: { from: { note: url } } })
    await refused(carol, 'file: URLs work only', 'submit', '--wait', job)
    await ok(laptop, 'app', 'publish', 'web', '--port', '8080')
    await refused(carol, 'DENIED', 'app', 'rm', 'web')
    await refused(carol, 'carol does not publish', 'app', 'rm', 'web', '--node', 'laptop')
    await ok(alice, 'app', 'rm', 'web', '--node', 'laptop')
  })

  test('a guest logs in with an SSH key and out again, and the daemon stays shared after a restart', async () => {
    kiosk.write('.ssh/id_ed25519', (await addSshKey(carol)).key, 0o600)
    await laptop.kill(laptop.daemon!)
    await grid.start(laptop)
    for (const name of ['hers', 'notes']) await untilServed(laptop, name)
    expect(await ok(kiosk, 'vo', 'login', '--via', 'al', '--expires', '8h')).toContain('as carol')
    await untilActive('carol', 3)
    await ok(kiosk, 'fs', 'mkdir', 'hers:/from-kiosk')
    expect(await ok(kiosk, 'vo', 'logout')).toBe('logged out kiosk@laptop\n')
    await refused(kiosk, 'not logged in', 'fs', 'ls', 'hers:/')
    expect(await ok(carol, 'fs', 'ls', 'hers:/')).toContain('from-kiosk')
    await ok(kiosk, 'leave')
  })

  test('a logout from another machine ends the session but not its job, and a new login needs no restart', async () => {
    const [started, release] = [join(alice.home, 'started'), join(alice.home, 'release')]
    const script = `touch ${started}; until test -e ${release}; do sleep 0.1; done`
    const { id } = await laptop.json('submit', jobOnFirst(laptop, { run: script }))
    await until('the job runs', () => existsSync(started))
    await ok(alice, 'vo', 'logout', 'laptop')
    await untilActive('alice', 1)
    await refused(laptop, 'has been logged out', 'cancel', id)
    await refused(laptop, 'has been logged out', 'fs', 'cat', 'notes:/note')
    alice.write('release', '')
    await ok(alice, 'wait', id)
    await ok(laptop, 'vo', 'login', (await alice.json('invite', '--self')).ticket)
    expect(await ok(laptop, 'fs', 'cat', 'notes:/note')).toBe('mine\n')
  })

  test('an SSH key brings a new machine in, and reporting it as stolen removes both', async () => {
    const { key, address } = await addSshKey(alice)
    kiosk.write('.ssh/id_ed25519', key, 0o600)
    expect(await ok(kiosk, 'vo', 'login', address, '--client')).toContain('logged in as alice')
    await untilActive('alice', 4)
    expect(await ok(laptop, 'vo', 'logout', 'kiosk-pc', '--stolen')).toBe(
      'removed the SSH key id_ed25519\nlogged out kiosk-pc\nremoved the machine kiosk-pc from the grid\n',
    )
    await untilActive('alice', 2)
    expect((await alice.ask('/vo/members')).nodes).toContainEqual(
      expect.objectContaining({ name: 'kiosk-pc', state: 'revoked' }),
    )
  })

  test("without --via, a script does not become the guest of its inviter's daemon", async () => {
    await ok(alice, 'node', 'guests', 'on')
    const unset = { ...settings, ROOST_NAME: '', ROOST_PORT: '', ROOST_LISTEN: '', ROOST_API_PORT: '' }
    const joinAs = async (name: string, options: OwnerOptions) => {
      const user = await grid.user(name, options)
      const { status, stderr } = await user.run('join', (await alice.json('invite')).ticket)
      expect(status, stderr).toBe(0)
      const isGuest = existsSync(join(user.dataDir, 'shared-daemon.json'))
      await ok(user, 'leave')
      return { isGuest, stderr }
    }
    for (const [name, options, isGuest, note] of [
      ['dora', { settings }, false, 'because you set ROOST_PORT'],
      [
        'erik',
        { settings: unset, config: 'port: 0\nlisten: [127.0.0.1]\nname: erik\n' },
        false,
        'because you set port in',
      ],
    ] as const)
      expect(await joinAs(name, options)).toEqual({ isGuest, stderr: expect.stringContaining(note) })
    const finn = await grid.user('finn', { settings: unset })
    const { ticket } = await alice.json('invite')
    await expect(finn.json('join', ticket)).rejects.toThrow('alice can see the files, secrets and volume keys')
    await ok(finn, 'join', ticket, '--via', 'alice')
    await ok(finn, 'leave')
  })

  test('the owner of a shared daemon is told what leaving means for its guests', async () => {
    const preview = (await laptop.run('leave', '--dry-run')).stdout
    expect(preview).toContain('guests lose their access')
    expect(preview).toContain('room for its data was not checked')
    expect((await laptop.json('leave', '--force')).warnings.join()).toContain('guests lose their access')
    expect(await ok(carol, 'leave')).toMatch(/^you no longer use the daemon of al for the grid \S+\n$/)
  })
})
