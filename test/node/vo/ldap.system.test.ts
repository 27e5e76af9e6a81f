import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { LAUNCHER, Machine, until, type Outcome } from '../../support/machine.ts'
import { findFreePort } from '../../support/ports.ts'
import { hasSlapd, startSlapd, stopServer, SUFFIX } from '../../support/slapd.ts'

const PEOPLE = `ou=people,${SUFFIX}`
const PASSWORD = 'two wörds '
/** More than slapd's default limit of 500, which holds for all pages together. */
const OTHERS_COUNT = 600

const ODD = `cn=Doe\\2C J (*),${PEOPLE}`

const user = (uid: string): string => `uid=${uid},${PEOPLE}`
const group = (name: string): string => `cn=${name},${SUFFIX}`
const entry = (dn: string, ...lines: string[]): string => [`dn: ${dn}`, ...lines, '\n'].join('\n')
const person = (uid: string, ...lines: string[]): string =>
  entry(user(uid), 'objectClass: inetOrgPerson', `uid: ${uid}`, `cn: ${uid}`, `sn: ${uid}`, ...lines)
const ofNames = (name: string, members: string[], ...lines: string[]): string =>
  entry(group(name), 'objectClass: groupOfNames', `cn: ${name}`, ...members.map((dn) => `member: ${dn}`), ...lines)
const posix = (name: string, ...uids: string[]): string =>
  entry(
    group(name),
    'objectClass: posixGroup',
    `cn: ${name}`,
    'gidNumber: 1',
    ...uids.map((uid) => `memberUid: ${uid}`),
  )

describe.skipIf(!hasSlapd)('roost vo group sync', { timeout: 120_000 }, () => {
  const admin = new Machine({ ROOST_USER_NAME: 'alice' })
  // The second has chosen the login of someone in the directory as a name.
  const others = ['bob', 'bjones'].map((name) => new Machine({ ROOST_USER_NAME: name }))
  let slapd: ChildProcess
  let port: number, tlsPort: number
  let ids: Record<string, string>

  const at = (name: string): string => join(admin.home, name)
  const roster = async (): Promise<any[]> => (await admin.ask('/vo/members')).members
  const inGroup = async (name: string): Promise<string[]> =>
    (await roster()).flatMap((member) => (member.groups.includes(name) ? member.name : [])).sort()
  const add = (name: string, ...members: string[]): Promise<unknown> =>
    admin.ask('/vo/groups', { group: name, members, isIn: true })

  function write(settings: object): string {
    const defaults = {
      url: `ldap://127.0.0.1:${port}`,
      'ca-file': 'cert.pem',
      'bind-dn': group('reader'),
      'password-file': 'password',
      base: PEOPLE,
      'page-size': 100,
      users: { asmith: ids['alice'], bjones: ids['bob'] },
    }
    writeFileSync(at('ldap.yaml'), JSON.stringify({ ...defaults, ...settings }))
    return at('ldap.yaml')
  }
  const sync = (settings: object, ...flags: string[]): Promise<Outcome> =>
    admin.run('vo', 'group', 'sync', write(settings), ...flags)

  beforeAll(async () => {
    await admin.up()
    for (const machine of others) await machine.up('--join', (await admin.json('invite')).ticket)
    await until('all have joined', async () => (await roster()).length === 3)
    ids = Object.fromEntries((await roster()).map(({ name, id }) => [name, id]))
    ;[port, tlsPort] = [await findFreePort(), await findFreePort()]
    writeFileSync(at('password'), `${PASSWORD}\n`)
    writeFileSync(at('wrong'), 'wrong\n')
    writeFileSync(at('empty'), '\n')
    const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1'.split(' ')
    for (const name of ['cert', 'other'])
      execFileSync('openssl', [...request, '-keyout', at(`${name}.key`), '-out', at(`${name}.pem`)], { stdio: 'pipe' })
    const crowd = Array.from({ length: OTHERS_COUNT }, (_, index) => `user${index}`)
    const account = (name: string): string =>
      entry(
        group(name),
        'objectClass: person',
        `cn: ${name}`,
        'sn: x',
        `userPassword:: ${Buffer.from(PASSWORD).toString('base64')}`,
      )
    slapd = await startSlapd(admin.home, {
      urls: [`ldap://127.0.0.1:${port}`, `ldaps://127.0.0.1:${tlsPort}`],
      global: `attributeoptions range=\nTLSCertificateFile ${at('cert.pem')}\nTLSCertificateKeyFile ${at('cert.key')}`,
      database: [
        `limits dn.exact="${group('limited')}" size=50`,
        `access to dn.exact="${user('hidden')}" by * none`,
        `access to dn.exact="${group('secret')}" attrs=member by * none`,
        `access to dn.exact="${group('covert')}" attrs=memberUid by * none`,
        `access to dn.exact="${group('unseen')}" by * none`,
        'access to * by users read by anonymous auth',
      ].join('\n'),
      ldif: [
        entry(SUFFIX, 'objectClass: domain', 'dc: roost'),
        entry(PEOPLE, 'objectClass: organizationalUnit', 'ou: people'),
        entry(
          `ou=far,${SUFFIX}`,
          'objectClass: referral',
          'objectClass: extensibleObject',
          'ou: far',
          'ref: ldap://127.0.0.1:1/ou=far',
        ),
        ...['reader', 'limited'].map(account),
        person('asmith', `employeeNumber: ${ids['alice']}`),
        ...[...crowd, 'hidden'].map((uid) => person(uid)),
        person('bjones', `employeeNumber: ${ids['bob']}`),
        posix('posix', 'asmith', ...crowd, 'bjones'),
        posix('nobody'),
        entry(ODD, 'objectClass: inetOrgPerson', 'uid: odd', 'cn: Doe, J (*)', 'sn: x'),
        ofNames('inner', [user('BJones'), group('outer')]),
        ofNames('vacant', []),
        ofNames('crowd', [...crowd.map(user), ODD, group('vacant'), user('asmith')]),
        ofNames('abroad', [user('asmith'), `uid=x,ou=far,${SUFFIX}`]),
        ofNames('outer', [group('inner'), user('user1')]),
        ofNames('strangers', [user('user1')]),
        ofNames('partly', [user('asmith'), user('hidden'), `cn=Left\\, A,${PEOPLE}`]),
        ofNames('unseen', [user('bjones')]),
        ofNames('above', [user('asmith'), group('unseen')]),
        ofNames('secret', [user('bjones')]),
        ofNames('around', [user('asmith'), group('secret')]),
        posix('covert', 'bjones'),
        ofNames('beyond', [user('asmith'), group('nobody'), group('covert')]),
        ofNames('ranged', [user('asmith')], `member;range=0-0: ${user('user1')}`),
      ].join(''),
    })
    await add('kept', 'alice', 'bob', 'bjones')
  }, 120_000)

  afterAll(async () => {
    await stopServer(slapd)
    for (const machine of [admin, ...others]) await machine.end()
  })

  test("shows its changes, makes them in spite of the server's size limit, and then has nothing to do", async () => {
    await add('physics', 'bjones')
    const groups = { physics: group('posix'), admin: group('outer') }
    const dryRun = await sync({ groups }, '--dry-run')
    expect(dryRun.stdout).toBe('physics: would remove bjones\nphysics: would add alice, bob\nadmin: would add bob\n')
    expect(await inGroup('physics')).toEqual(['bjones'])

    const report = JSON.parse((await sync({ groups }, '--json')).stdout)
    expect(report.groups[0].removed).toEqual([{ id: ids['bjones'], name: 'bjones' }])
    expect(report.groups[0].unmatched).toHaveLength(OTHERS_COUNT)
    expect([await inGroup('physics'), await inGroup('admin')]).toEqual([['alice', 'bob'], ['bob']])
    expect(await inGroup('kept')).toHaveLength(3)
    expect((await admin.ask('/vo/members')).admins).toEqual([ids['alice']])

    const again = await sync({
      groups,
      url: `ldaps://127.0.0.1:${tlsPort}`,
      users: undefined,
      'id-attribute': 'employeeNumber',
    })
    expect(again).toMatchObject({ status: 0, stdout: 'physics: no changes\nadmin: no changes\n' })
  })

  test('reads a large group with an empty one in it, from a root that refers to other servers', async () => {
    const { groups } = JSON.parse((await sync({ base: SUFFIX, groups: { many: group('crowd') } }, '--json')).stdout)
    expect(groups[0].unmatched).toHaveLength(OTHERS_COUNT + 1)
    expect(await inGroup('many')).toEqual(['alice'])
  })

  test('refuses the references of a server that ignores the domain scope control', async () => {
    mkdirSync(at('bin'))
    writeFileSync(at('bin/ldapsearch'), '#!/bin/bash\nexec /usr/bin/ldapsearch "${@/domainScope/1.2.3}"', {
      mode: 0o755,
    })
    const { PATH } = admin.env
    admin.env['PATH'] = `${at('bin')}:${PATH}`
    onTestFinished(() => void Object.assign(admin.env, { PATH }))
    const { status, stderr } = await sync({ base: SUFFIX, groups: { kept: group('posix') } })
    expect([status, stderr]).toEqual([1, expect.stringContaining('the server refers to ldap://127.0.0.1:1')])
    expect(await inGroup('kept')).toHaveLength(3)
  })

  test('does not send a rejected password again until its file changes', async () => {
    const settings = { 'password-file': 'wrong', groups: { kept: group('posix') } }
    for (const message of ['Invalid credentials', 'is not sent again'])
      expect(await sync(settings)).toMatchObject({ status: 1, stderr: expect.stringContaining(message) })
    expect(await inGroup('kept')).toHaveLength(3)
    writeFileSync(at('wrong'), PASSWORD)
    expect(await sync(settings, '--dry-run')).toMatchObject({ status: 0 })
  })

  test.each<[string, object, string]>([
    ['a size limit below the page size', { 'bind-dn': group('limited') }, 'Size limit exceeded'],
    ['a user on another server', { base: SUFFIX, groups: { kept: group('abroad') } }, 'Referral'],
    ['a group on another server', { groups: { kept: `cn=x,ou=far,${SUFFIX}` } }, 'Referral'],
    ['a ranged attribute', { groups: { kept: group('ranged') } }, 'sent only member;range=0-0'],
    ['an empty group', { groups: { kept: group('nobody') } }, 'has no users'],
    ['a group without members of the grid', { groups: { kept: group('strangers') } }, 'has no member of the grid'],
    ['a missing group', { groups: { kept: group('gone') } }, 'does not exist'],
    ['an unreadable user', { groups: { kept: group('partly') } }, `cannot be read: ${user('hidden')}`],
    ['a nested group with unreadable members', { groups: { kept: group('around') } }, `read: ${group('secret')}`],
    ['a nested POSIX group with unreadable members', { groups: { kept: group('beyond') } }, `read: ${group('covert')}`],
    [
      'a nested group with unreadable members, in spite of ignore-missing',
      { groups: { kept: group('around') }, 'ignore-missing': true },
      `read: ${group('secret')}`,
    ],
    [
      'an unreadable nested group, in spite of ignore-missing',
      { groups: { kept: group('above') }, 'ignore-missing': true },
      `read: ${group('unseen')}`,
    ],
    [
      'an anonymous search that sees nothing',
      { 'bind-dn': undefined, 'password-file': undefined },
      'Insufficient access',
    ],
    ['a base without users', { base: group('reader') }, 'has no readable entry'],
    ['an empty password', { 'password-file': 'empty' }, 'is empty'],
    ['an untrusted certificate', { 'ca-file': 'other.pem' }, 'ldap_start_tls'],
    ['a name in place of an id', { users: { bjones: 'bob' } }, 'users.bjones: members choose their own names'],
    ['a misspelt key', { 'ignore-mising': true }, 'ignore-mising'],
    ['a mistyped id', { users: { bjones: `12D3KooW${'a'.repeat(44)}` } }, 'no member has the id'],
  ])('removes nobody after %s', async (_, settings, message) => {
    const { status, stderr } = await sync({ groups: { kept: group('posix') }, ...settings })
    expect(stderr).toContain(message)
    expect(status).not.toBe(0)
    expect(await inGroup('kept')).toHaveLength(3)
  })

  test('removes nobody if the connection breaks midway', async () => {
    let passedBytes = 0
    const proxy = createServer((client) => {
      const server = connect({ host: '127.0.0.1', port })
      for (const socket of [client, server]) socket.on('error', () => {})
      client.pipe(server).on('data', (chunk: Buffer) => {
        passedBytes += chunk.length
        if (passedBytes < 25_000) client.write(chunk)
        else client.end()
      })
    }).listen(await findFreePort(), '127.0.0.1')
    onTestFinished(() => void proxy.close())
    await once(proxy, 'listening')
    const url = `ldap://127.0.0.1:${(proxy.address() as { port: number }).port}`
    const { status, stderr } = await sync({ url, 'start-tls': false, groups: { kept: group('posix') } })
    expect([status, stderr]).toEqual([1, expect.stringContaining("Can't contact LDAP server")])
    expect(passedBytes).toBeGreaterThanOrEqual(25_000)
    expect(await inGroup('kept')).toHaveLength(3)
  })

  test('changes the groups whose replies are whole, and fails for the others', async () => {
    const groups = { kept: group('nobody'), partly: group('partly') }
    const { status, stdout, stderr } = await sync({ groups, 'ignore-missing': true })
    expect([status, stdout]).toEqual([1, 'partly: added alice\n'])
    expect(stderr).toMatch(/ignored entries that cannot be read.*kept is unchanged/s)
  })

  test('needs an admin', async () => {
    const [bob] = others as [Machine]
    await until('Bob knows the roster', async () => (await bob.ask('/vo/members')).members.length === 3)
    const { stderr } = await bob.run('vo', 'group', 'sync', write({ groups: { mine: group('posix') } }))
    expect(stderr).toContain('DENIED')
    expect(await inGroup('mine')).toEqual([])
  })

  test('asks for the password on a terminal without showing it', async () => {
    const file = write({ 'password-file': undefined, groups: { typed: group('inner') } })
    const command = `${LAUNCHER} vo group sync ${file}`
    const terminal = spawn('script', ['-qec', command, '/dev/null'], { env: admin.env })
    let screen = ''
    terminal.stdout.on('data', (chunk) => (screen += chunk))
    await until('it asks', () => screen.includes('Password of'))
    terminal.stdin.write(`${PASSWORD}\r`)
    expect(await once(terminal, 'close'), screen).toEqual([0, null])
    expect(screen).toContain('typed: added bob')
    expect(screen).not.toContain('two')
  })
})
