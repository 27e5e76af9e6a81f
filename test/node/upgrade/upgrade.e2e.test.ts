// Three owners have roost from a tarball. The tests follow one grid through two offers, and build on each other.
import { execFileSync } from 'node:child_process'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { OWN_PLATFORM } from '../../../node/cli/commands/upgrade/packages.ts'
import { PROTOCOL_VERSION } from '../../../overlay/index.ts'
import { Machine, NO_ISOLATION, until } from '../../support/machine.ts'
import { packVariant } from './builds.ts'

const LIMIT = { timeout: 300_000 }
const directory = mkdtempSync(join(tmpdir(), 'roost-upgrade-'))
const [admin, first, last] = ['n1', 'n2', 'n3'].map(
  (name) => new Machine({ ROOST_NAME: name, ROOST_SOFTWARE: 'sh' }, [], join(directory, name, 'bin/roost')),
) as [Machine, Machine, Machine]

/** Moves a file, and sends `roost upgrade` the signal that the file `signal` names, once. */
const MIGRATION = `
  fs.renameSync(dataDir + '/old-format', dataDir + '/new-format')
  const file = dataDir + '/../signal'
  if (!fs.existsSync(file)) return
  process.kill(JSON.parse(fs.readFileSync(dataDir + '/upgrade/journal.json')).process.pid, fs.readFileSync(file, 'utf8'))
  fs.rmSync(file)`
let broken: string
let good: string
let job: string

const offerOf = (machine: Machine): Promise<any> => machine.ask('/upgrade')
const versionsOf = async (machine: Machine): Promise<string[]> => [
  (await machine.run('--version')).stdout.trim(),
  (await machine.ask('/status')).version,
]

beforeAll(async () => {
  const installed = packVariant(directory, { version: '7.0.0' })
  broken = packVariant(directory, { version: '7.1.0', migration: MIGRATION, hasBrokenPlugin: true })
  good = packVariant(directory, { version: '7.2.0', migration: MIGRATION, hasNextProtocol: true })
  for (const machine of [admin, first, last]) {
    const prefix = join(directory, machine.env['ROOST_NAME']!)
    mkdirSync(prefix)
    execFileSync('tar', ['-xf', installed, '--strip-components=1', '-C', prefix])
    machine.env['PATH'] = `${prefix}/bin:${machine.env['PATH']}`
    machine.configure(NO_ISOLATION)
    const start = machine === admin ? ['up', '--detach'] : ['join', (await admin.json('invite')).ticket]
    await machine.json(...start, '--availability', 'always')
    writeFileSync(join(machine.dataDir, 'old-format'), 'precious')
  }
  await first.untilAlive(3)
  await last.untilAlive(3)
  await until('all store files', async () => (await first.json('find', 'FreeStore > 0')).nodes.length === 3)
  await first.json('fs', 'create', 'home')
  await first.runWith({ stdin: 'kept' }, 'fs', 'put', '-', 'home:/file')
  const script = `echo once >>${first.home}/starts; until [ -e ${first.home}/gate ]; do sleep 0.2; done`
  writeFileSync(join(first.home, 'job.yaml'), JSON.stringify({ run: script, where: 'Name == "n2"' }))
  job = (await first.run('submit', 'job.yaml')).stdout.trim()
  await until('the job runs', () => existsSync(join(first.home, 'starts')))
  await first.untilReplicated(job)
  await until('n3 votes in the volume', async () => {
    const { replicas } = await last.ask('/node/replicas', {})
    return replicas.some(({ id, voters }: any) => id.startsWith('volume.home.') && voters.length === 3)
  })
  await last.json('down')
}, LIMIT.timeout)

afterAll(async () => {
  writeFileSync(join(first.home, 'gate'), '')
  for (const machine of [admin, first, last]) {
    await machine.run('down')
    await machine.end()
  }
  rmSync(directory, { recursive: true, force: true })
}, LIMIT.timeout)

test('only an admin offers a build, and owners see it until it is withdrawn', LIMIT, async () => {
  expect((await first.run('upgrade', 'offer', good)).stderr).toContain('only an admin')
  expect((await first.run('upgrade', 'withdraw')).stderr).toContain('is not an admin')
  const foreign = good.replace(OWN_PLATFORM, process.arch === 'x64' ? 'linux-arm64' : 'linux-amd64')
  copyFileSync(good, foreign)
  expect(await admin.run('upgrade', 'offer', foreign)).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('copies are on n2'),
  })
  expect((await first.run('status')).stdout).toMatch(/^upgrade +\S+ offers 7\.2\.0; run `roost upgrade`$/m)
  expect((await first.run('upgrade', '--yes')).stderr).toContain(`has no tar.gz for ${OWN_PLATFORM}`)

  await admin.json('upgrade', 'withdraw')
  expect(await first.json('upgrade', '--yes')).toMatchObject({ state: 'none', isChanged: false })
  expect(readdirSync(join(first.dataDir, 'upgrade/packages'))).toEqual([])
})

test('a daemon that migrates the data and then fails is rolled back, even after a crash', LIMIT, async () => {
  await admin.json('upgrade', 'offer', broken)
  const { pid, addresses } = await first.ask('/status')
  expect((await first.run('upgrade')).stderr).toContain('--yes')
  expect((await first.ask('/status')).pid).toBe(pid)
  const layout = readFileSync(join(first.dataDir, 'layout.json'), 'utf8')

  writeFileSync(join(first.home, 'signal'), 'SIGKILL')
  writeFileSync(join(first.home, 'hang'), '')
  expect((await first.run('upgrade', '--yes')).status).toBe(null)
  await until('the new daemon hangs', () => !existsSync(join(first.home, 'hang')))
  expect(readFileSync(join(first.dataDir, 'layout.json'), 'utf8')).not.toBe(layout)
  // The rollback is safe only because no peer has relied on that daemon.
  expect((await admin.run('node', 'net', 'connect', addresses[0])).stderr).toContain('admission failed')
  expect(existsSync(join(first.dataDir, 'old-format'))).toBe(false)

  const { status, stderr } = await first.run('upgrade')
  expect(stderr).toMatch(/plugin fleet failed to start.*planted.*the previous version is running again/)
  expect(status).toBe(1)
  expect(await versionsOf(first)).toEqual(['7.0.0', '7.0.0'])
  expect(readFileSync(join(first.dataDir, 'old-format'), 'utf8')).toBe('precious')
  expect(existsSync(join(first.dataDir, 'new-format'))).toBe(false)
  expect(readdirSync(join(first.dataDir, 'upgrade')).sort()).toEqual(['offer.json', 'packages'])
  // Without n3, the volume has a quorum only if this node's replica votes.
  await until('the volume works', async () => (await first.run('fs', 'mkdir', '-p', 'home:/after')).status === 0)
})

test('the first to upgrade replaces a damaged package, ignores Ctrl-C, and still hears the others', LIMIT, async () => {
  const { offer } = await admin.json('upgrade', 'offer', good)
  writeFileSync(join(first.dataDir, `upgrade/packages/${offer.packages[0].sha256}.tar.gz`), readFileSync(broken))
  writeFileSync(join(first.home, 'signal'), 'SIGINT')
  expect(await first.run('upgrade', '--yes')).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('upgraded to 7.2.0'),
    stderr: expect.stringContaining('finishing first'),
  })
  expect(await versionsOf(first)).toEqual(['7.2.0', '7.2.0'])
  const refusal = `roost is newer on n2: protocol version ${PROTOCOL_VERSION + 1}`
  await until('n2 is refused', async () => (await admin.run('status')).stdout.includes(refusal))

  // An offer of an earlier version reaches it, but is no upgrade.
  await admin.json('upgrade', 'offer', broken)
  expect(await first.json('upgrade', '--yes')).toMatchObject({
    state: 'current',
    offer: { version: '7.1.0' },
    isChanged: false,
  })
  expect((await admin.run('upgrade', 'offer', good)).stdout).toContain('copies are on n2')
})

test("the last one upgrades from a machine that refuses it, while the admin's is off", LIMIT, async () => {
  await admin.json('down')
  await last.json('up', '--detach')
  await until('n3 hears of the offer', async () => (await offerOf(last)).state === 'available')
  expect((await last.run('status')).stdout).toMatch(/roost is newer on n2[^]*offers 7\.2\.0/)
  expect(await last.json('upgrade', '--yes')).toMatchObject({ state: 'current', isChanged: true })

  await until('the volume works', async () => (await first.run('fs', 'ls', 'home:/after')).status === 0)
  expect((await first.run('fs', 'cat', 'home:/file')).stdout).toBe('kept')
  writeFileSync(join(first.home, 'gate'), '')
  expect(await first.run('wait', job)).toMatchObject({ status: 0 })
  expect(readFileSync(join(first.home, 'starts'), 'utf8')).toBe('once\n')
})
