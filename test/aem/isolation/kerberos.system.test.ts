import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Machine, until, type Outcome } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'
import { findFreePort } from '../../support/ports.ts'
import { hasSlapd, startSlapd, stopServer, untilListening } from '../../support/slapd.ts'
import { makeMinimalRoot } from '../execution/minimal-root.ts'

// Bob's daemon and a root daemon map Alice to a principal of MIT's KDC. The service is slapd, which says who a ticket
// belongs to. Everything is on loopback, and no program reads the host's krb5.conf.

const hasKdc = ['/usr/sbin/krb5kdc', '/usr/sbin/kadmin.local', '/usr/bin/kinit'].every(existsSync)
const ALICE = 'dn:uid=asmith,cn=gssapi,cn=auth\n'

describe.skipIf(NO_OWNERS || !hasKdc || !hasSlapd)('a job with `kerberos`', { timeout: 120_000 }, () => {
  let grid: OwnersGrid
  let alice: Owner, bob: Owner, root: Machine
  let kdc: ChildProcess, slapd: ChildProcess
  let kdcPort: number, ldapPort: number
  let aliceId: string

  const at = (name: string): string => join(grid.installed, name)
  const realmEnv = (): Record<string, string> => ({ KRB5_CONFIG: at('krb5.conf'), KRB5_KDC_PROFILE: at('kdc.conf') })
  const on = (name: string): string[] => ['--where', `Name == "${name}-pc"`]
  const whoami = (): string => `ldapwhoami -Q -N -Y GSSAPI -H ldap://127.0.0.1:${ldapPort}`
  const cachesOn = ({ dataDir }: Machine): string =>
    execFileSync('find', [dataDir, '-name', '*krb5cc', '-o', '-path', '*/kerberos/*'], { encoding: 'utf8' })
  const waitFor = (name: string): string => `until [ -e ${at(`gates/${name}`)} ]; do sleep 0.1; done`
  const open = (name: string): void => writeFileSync(at(`gates/${name}`), '')

  async function outputOf(running: Promise<Outcome>): Promise<string> {
    const { status, stdout, stderr } = await running
    expect(status, stdout + stderr).toBe(0)
    return stdout
  }

  async function submit(who: Owner, ...words: string[]): Promise<string> {
    return (await outputOf(who.run('run', '--detach', '--kerberos', ...words))).trim()
  }

  async function startKdc(): Promise<void> {
    kdc = spawn('/usr/sbin/krb5kdc', ['-n'], { env: realmEnv(), stdio: 'ignore' })
    await untilListening(kdcPort)
  }

  function kadmin(...commands: string[]): void {
    execFileSync('/usr/sbin/kadmin.local', { env: realmEnv(), stdio: 'pipe', input: commands.join('\n') })
  }

  function createRealm(): void {
    const libdefaults = ['default_realm = ROOST.TEST', 'dns_lookup_kdc = false', 'dns_lookup_realm = false']
    libdefaults.push('dns_canonicalize_hostname = false', 'qualify_shortname = ""', 'udp_preference_limit = 1')
    writeFileSync(at('krb5.conf'), `[libdefaults]\nincludedir ${at('krb5.d')}\n${libdefaults.join('\n')}\n`)
    writeFileSync(at('krb5.d/realm.conf'), `[realms]\nROOST.TEST = {\nkdc = 127.0.0.1:${kdcPort}\n}\n`)
    writeFileSync(
      at('kdc.conf'),
      `[kdcdefaults]\nkdc_listen = 127.0.0.1:${kdcPort}\nkdc_tcp_listen = 127.0.0.1:${kdcPort}
[realms]\nROOST.TEST = {\ndatabase_name = ${at('kdc/db')}\nkey_stash_file = ${at('kdc/stash')}\n}
[logging]\nkdc = FILE:${at('kdc/log')}\n`,
    )
    execFileSync('/usr/sbin/kdb5_util', ['create', '-s', '-P', 'master'], { env: realmEnv(), stdio: 'pipe' })
    kadmin(
      'addpol -maxfailure 3 people',
      'addprinc -randkey -policy people +requires_preauth asmith',
      `ktadd -k ${at('src/keys/asmith.keytab')} asmith`,
      'addprinc -randkey ldap/127.0.0.1',
      `ktadd -k ${at('kdc/ldap.keytab')} ldap/127.0.0.1`,
    )
    chmodSync(at('gates'), 0o777)
    chmodSync(at('src/keys/asmith.keytab'), 0o644)
  }

  function configFor(keytab: string): string {
    const members = { [aliceId]: { principal: 'asmith@ROOST.TEST', keytab } }
    const isolation = { ports: [kdcPort, ldapPort], write: [at('gates')] }
    const aem = { cores: 2, images: at('images'), isolation, kerberos: { config: at('krb5.conf'), members } }
    return JSON.stringify({ plugins: { aem } })
  }

  const untilOffered = (count: number): Promise<void> =>
    grid.untilAll(`${count} nodes offer tickets`, async (owner) => {
      const { nodes } = await owner.ask('/nodes')
      return nodes.filter((node: any) => node.attributes?.KerberosFor).length === count
    })

  beforeAll(async () => {
    grid = new OwnersGrid()
    ;[kdcPort, ldapPort] = [await findFreePort(), await findFreePort()]
    for (const name of ['src/keys', 'krb5.d', 'kdc', 'gates']) mkdirSync(at(name), { recursive: true })
    writeFileSync(at('src/README'), '')
    createRealm()
    slapd = await startSlapd(at('kdc'), {
      urls: [`ldap://127.0.0.1:${ldapPort}`],
      global: 'sasl-host 127.0.0.1',
      env: { ...realmEnv(), KRB5_KTNAME: at('kdc/ldap.keytab'), KRB5RCACHEDIR: at('kdc') },
    })
    makeMinimalRoot(at('images/little'), 'little', ['kvno'])
    alice = await grid.add('alice')
    aliceId = (await alice.ask('/vo/members')).members[0].id
    // For Bob, the keytab is world-readable and in a directory that jobs see.
    const through = ['unshare', '-m', 'sh', '-c', `mount --bind ${at('src')} /usr/src && exec "$@"`, 'sh']
    bob = await grid.add('bob', { through, config: configFor('/usr/src/keys/asmith.keytab') })
    root = new Machine({ ROOST_NAME: 'root-pc' })
    root.configure(configFor(at('src/keys/asmith.keytab')))
    await root.up('--join', (await alice.json('invite', '--role', 'node')).ticket)
    await untilOffered(2)
  }, 240_000)

  afterAll(async () => {
    for (const name of ['plant', 'end']) open(name)
    await Promise.all([stopServer(kdc), stopServer(slapd), root?.end()])
    await grid.end()
    expect([alice, bob, root].flatMap(({ uncaught }) => uncaught)).toEqual([])
  })

  test('tries each machine while the KDC is down, and fails with the reason', async () => {
    const id = await submit(alice, 'true')
    const { status, stdout } = await alice.run('wait', id)
    await startKdc()
    expect(status).toBe(126)
    expect(stdout).toContain('no Kerberos ticket: kinit: Cannot contact any KDC')
    expect((await alice.ask(`/aem/jobs/${id}`)).attempt).toBeGreaterThan(1)
  })

  test('is tried by doctor, which then forgets the outage', async () => {
    expect((await bob.run('doctor')).stdout.match(/^\w+ +kerberos .*/gm)).toEqual([
      expect.stringMatching(/^ok .*got a ticket for 1 of 1 mapped members/),
    ])
  })

  test('is accepted by a service, sees no keytab, and leaves no ticket behind', async () => {
    const script = `${whoami()}; stat -c %a "\${KRB5CCNAME#FILE:}"; find /usr/src -type f; ls -A`
    expect(await outputOf(alice.run('run', '--kerberos', ...on('bob'), script))).toBe(`${ALICE}600\n/usr/src/README\n`)
    expect(cachesOn(bob)).toBe('')
    const without = 'echo "[$KRB5CCNAME]"; find /usr/src -type f'
    expect(await outputOf(alice.run('run', ...on('bob'), without))).toBe('[]\n/usr/src/README\n')
    expect((await root.run('node', 'share', at('src'))).stderr).toContain('it would expose the keytab')
    expect(JSON.stringify(await alice.ask('/nodes'))).not.toMatch(/asmith|ROOST\.TEST|keytab/)
  })

  test('gets its ticket in a container, with --isolate, in each element and on each node', async () => {
    const run = (...words: string[]): Promise<string> => outputOf(alice.run('run', '--kerberos', ...words))
    expect(await run(...on('root'), '--container', 'little', 'kvno ldap/127.0.0.1')).toContain('kvno = 2')
    expect(await run(...on('root'), '--isolate', '--network', whoami())).toBe(ALICE)
    expect((await run('--array', '1-4', whoami())).match(/uid=asmith/g)).toHaveLength(4)
    expect(await run('--nodes', '2', '--tasks', '2', `srun --export=NONE ${whoami()}`)).toBe(ALICE + ALICE)
    expect(cachesOn(bob) + cachesOn(root)).toBe('')
  })

  test('waits, with the reason, if no machine has mapped its member', async () => {
    const id = await submit(bob, 'true')
    await until('`why` names both reasons', async () => {
      const { stdout } = await bob.run('why', id)
      return (
        stdout.includes("no Kerberos principal for the job's owner") &&
        /alice-pc.*\n?.*kerberos|kerberos.*\n?.*alice-pc/.test(stdout)
      )
    })
    expect((await bob.ask(`/aem/jobs/${id}`)).state).toBe('queued')
    await bob.json('cancel', id)
  })

  test("cannot pass tickets on to a child from another member's machine", async () => {
    const { stderr } = await alice.run(
      'run',
      '--kerberos',
      '--children',
      '1',
      ...on('root'),
      'roost run --kerberos true',
    )
    expect(stderr).toContain('a job that a job submits cannot get a Kerberos ticket')
  })

  test('is renewed after a crash of the daemon and an outage of the KDC, and loses its ticket at the end', async () => {
    const victim = bob.write('victim', 'untouched')
    const id = await submit(
      alice,
      ...on('bob'),
      `cache=\${KRB5CCNAME#FILE:}; ${waitFor('plant')}
      ln -sf ${victim} $cache; ln -sf ${victim} $KRB5_CONFIG; touch ${at('gates/planted')}
      while [ -L $cache ]; do sleep 0.1; done; cp $cache /tmp/first
      while KRB5CCNAME=/tmp/first klist -s; do sleep 0.2; done; rm /tmp/first
      until ${whoami()}; do sleep 0.2; done; ${waitFor('end')}`,
    )
    await until('the job runs', async () => (await alice.ask(`/aem/jobs/${id}`)).state === 'running')
    expect(await outputOf(alice.run('exec', id, '--', 'sh', '-c', whoami()))).toBe(ALICE)
    open('plant')
    await until('the job has planted links', () => existsSync(at('gates/planted')))

    await bob.kill(bob.daemon!)
    await stopServer(kdc)
    // The realm limits the lifetime, so roost must read it from the ticket.
    kadmin('modprinc -maxlife 4s asmith')
    bob.daemon = await bob.up()
    const cache = cachesOn(bob)
      .split('\n')
      .find((path) => path.endsWith('krb5cc'))!
    const untilWritten = (file: string, text: string): Promise<void> =>
      until(`${file} has ${text}`, () => readFileSync(join(cache, '../..', file), 'utf8').includes(text))
    await untilWritten('stderr', 'roost: cannot renew the Kerberos ticket: kinit: Cannot contact any KDC')
    await startKdc()
    await untilWritten('stderr', 'roost: renewed the Kerberos ticket')
    await untilWritten('stdout', ALICE)
    expect(readFileSync(victim, 'utf8')).toBe('untouched')

    await bob.kill(bob.daemon)
    open('end')
    await untilWritten('exit', 'exited 0')
    expect(cachesOn(bob)).toContain(cache)
    bob.daemon = await bob.up()
    expect(cachesOn(bob)).toBe('')
  })

  test('tries an outdated keytab once, which locks nobody out, and gets tickets once it is replaced', async () => {
    kadmin('cpw -randkey asmith')
    const id = await submit(alice, ...on('bob'), '--array', '1-6', 'true')
    await untilOffered(1)
    expect((await bob.run('doctor')).stdout).toMatch(/kerberos .* rejected the keytab \(Preauthentication failed\)/)
    await alice.run('cancel', id)
    expect(readFileSync(at('kdc/log'), 'utf8').match(/PREAUTH_FAILED/g)).toHaveLength(1)
    kadmin('modprinc -maxlife 1h asmith', `ktadd -k ${at('src/keys/asmith.keytab')} asmith`)
    await untilOffered(2)
    expect(await outputOf(alice.run('run', '--kerberos', ...on('bob'), whoami()))).toBe(ALICE)
  })

  test('has doctor find an outdated keytab before any job, with one attempt', async () => {
    await bob.kill(bob.daemon!)
    kadmin('cpw -randkey asmith')
    bob.daemon = await bob.up()
    for (const _run of [1, 2]) expect((await bob.run('doctor')).stdout).toMatch(/kerberos .* rejected the keytab/)
    expect(readFileSync(at('kdc/log'), 'utf8').match(/PREAUTH_FAILED/g)).toHaveLength(2)
    kadmin(`ktadd -k ${at('src/keys/asmith.keytab')} asmith`)
    expect((await bob.run('doctor')).stdout).toMatch(/ok +kerberos/)
    await untilOffered(2)
  })

  test('is not offered tickets by a machine that has stopped isolating', async () => {
    await bob.json('node', 'isolation', 'off')
    await untilOffered(1)
    expect((await bob.run('doctor')).stdout).toMatch(/kerberos .* could then read the keytab/)
  })
})
