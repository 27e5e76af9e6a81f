import { mkdirSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { Confinements, hasHostNetwork } from '../../../aem/execution/confinement.ts'
import type { HostCapabilities } from '../../../aem/execution/index.ts'
import { unlessOverridden } from '../../../aem/execution/proxy-variables.ts'
import { JobPolicy } from '../../../aem/protocol/index.ts'
import { subjectOfOrder } from '../../../aem/protocol/policy/subject.ts'
import { NodeIsolation } from '../../../aem/service/isolation/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import { NODE, orderFor, quiet, temporaryDirectory } from '../execution/fixture.ts'

const ABLE: HostCapabilities = { isolator: { name: 'bubblewrap', wrap: () => [] } }
const GPU = { id: '0', index: 0, vendor: 'nvidia', selector: '0', files: ['/dev/nvidia0'] } as const
const UNABLE: HostCapabilities = { isolationProblem: 'no namespaces' }

async function open({
  config = {},
  isRoot = false,
  found = ABLE,
  trust = { user: 'owner' } as Pick<Host['trust'], 'user'>,
  base = realpathSync(temporaryDirectory()),
} = {}) {
  for (const name of ['private/data/units', 'sets/inner']) mkdirSync(join(base, name), { recursive: true })
  const host = { self: NODE, dataDir: join(base, 'private/data'), config, trust, log: quiet }
  const isolation = await NodeIsolation.open(host, { isRoot, gpus: () => [GPU] })
  const confinements = new Confinements(isolation.applyTo(found), { units: () => [], unloaded: () => [] })
  return {
    base,
    isolation,
    confine: (owner: string, changes = {}) => confinements.confine(orderFor('true', { owner, ...changes })),
    share: (path: string, access: 'read' | 'write' | 'none' = 'read') =>
      isolation.change({ type: 'path', path: path.startsWith('/') ? path : join(base, path), access }),
  }
}

test.each([false, true])("isolates all jobs but the owner's by default (root: %s)", async (isRoot) => {
  const { isolation, confine } = await open({ isRoot })
  expect(confine('owner')).toBeUndefined()
  expect(confine('other')).toMatchObject({ hasNetwork: true, guard: { relay: { member: 'other' } } })
  expect(hasHostNetwork(confine('other', { isolate: { network: true } }))).toBe(false)
  expect(confine('other', { isolate: { network: false } })?.guard).toEqual({})
  expect(isolation.checks()).toMatchObject([{ state: 'ok' }])
})

test.each([
  [{ config: { users: false } }, "the rights of the daemon's user"],
  [{ config: { isolation: false } }, 'isolation is turned off'],
  [{ config: { users: false }, isRoot: true }, 'run as root'],
])('warns and does not isolate with %j, until a command turns it on for good', async (options, detail) => {
  const { base, isolation, confine } = await open(options)
  expect(confine('other')).toBeUndefined()
  expect(isolation.checks()).toMatchObject([{ state: 'warning', detail: expect.stringContaining(detail) }])
  await isolation.change({ type: 'set', enabled: true })
  expect(confine('other')?.guard).toBeDefined()
  expect((await open({ ...options, base })).confine('other')?.guard).toBeDefined()
  await isolation.change({ type: 'reset' })
  expect(confine('other')).toBeUndefined()
})

test('closes the LAN to jobs and their transfers, unless the owner has chosen to open it', async () => {
  const { base, isolation } = await open()
  await isolation.change({ type: 'set', enabled: true })
  await isolation.change({ type: 'address', address: '10.0.5.7:443', isShared: true })
  const restarted = await open({ base })
  expect(restarted.confine('other')).toMatchObject({
    allowedPrivate: ['10.0.5.7:443'],
    guard: { relay: { scope: 'internet' } },
  })
  expect(hasHostNetwork(restarted.confine('owner', { isolate: { network: true } }))).toBe(true)
  await isolation.change({ type: 'set', network: 'private' })
  const opened = (await open({ base })).confine('other')
  expect([opened?.allowedPrivate, opened?.guard?.relay?.scope]).toEqual([undefined, undefined])
})

test.each([{ isolation: { enabled: false, network: 'none' } }, { users: false, isolation: { network: 'internet' } }])(
  'refuses a network that %j would not enforce',
  (config) => expect(open({ config })).rejects.toThrow('has no effect while isolation is off'),
)

test("a node that cannot isolate runs only its owner's jobs, or none without an owner", async () => {
  const { isolation, confine } = await open({ found: UNABLE })
  expect(confine('owner')).toBeUndefined()
  expect(() => confine('other')).toThrow(/only its owner's jobs.*no namespaces/)
  expect(isolation.attributes()).toEqual({ OwnerOnly: 'owner', JobNetwork: 'internet' })
  const ownerless = await open({ found: UNABLE, trust: { user: undefined } })
  expect(() => ownerless.confine('owner')).toThrow('runs no jobs')
})

test.each(['host', 'none'] as const)('without a relay, the owner can choose the network %s', async (network) => {
  const { isolation, confine } = await open({ found: { ...ABLE, relayProblem: 'old kernel' } })
  expect(() => confine('other')).toThrow('old kernel')
  await isolation.change({ type: 'set', network })
  expect(confine('other')).toMatchObject({ hasNetwork: network === 'host', guard: {} })
})

test('without a network, jobs get a relay only for what is shared, and placement is told', async () => {
  const { isolation, confine } = await open({ config: { isolation: { network: 'none' } } })
  expect(confine('other')).toMatchObject({ hasNetwork: false, allowedPrivate: [] })
  expect(isolation.attributes()).toEqual({ JobNetwork: 'none', NetworkOnlyFor: 'owner' })
  const nodes = { get: () => ({ attributes: isolation.attributes() }) }
  const denialFor = (owner: string, network: boolean): unknown =>
    new JobPolicy(
      { nodes, policy: { denialOn: () => undefined } } as never,
      subjectOfOrder(orderFor('true', { owner, isolate: { network } })),
    ).denialOn({ id: NODE })
  expect([denialFor('other', true), denialFor('other', false), denialFor('owner', true)]).toEqual([
    expect.stringContaining('asks for a network'),
    undefined,
    undefined,
  ])
  await isolation.change({ type: 'port', port: 3128, isShared: true })
  expect(confine('other')?.guard?.relay).toMatchObject({ scope: 'none', ports: [3128] })
  expect(confine('other', { isolate: { network: false } })?.guard).toEqual({})
  expect(isolation.attributes()).toEqual({ JobNetwork: 'none' })
})

test('passes on a proxy and opens its address, unless jobs would learn a login', async () => {
  const { isolation, confine } = await open({ config: { isolation: { network: 'internet' } } })
  await isolation.change({ type: 'set', proxy: '10.0.0.5:3128' })
  const url = 'http://10.0.0.5:3128'
  expect(isolation.proxyVariables()).toMatchObject({ https_proxy: url, HTTP_PROXY: url })
  expect(confine('other')?.guard?.relay?.proxies).toEqual([{ address: '10.0.0.5', port: 3128 }])
  expect(unlessOverridden(isolation.proxyVariables(), { HTTPS_PROXY: '' })).not.toHaveProperty('https_proxy')
  await expect(isolation.change({ type: 'set', proxy: 'http://ana:secret@10.0.0.5' })).rejects.toThrow('login')
  await expect(isolation.change({ type: 'set', proxy: 'ftp://10.0.0.5' })).rejects.toThrow('expected a URL')
  expect((await isolation.change({ type: 'set', proxy: false })).proxy).toBeUndefined()
})

test('a job that only selects a GPU node keeps the GPUs that the node lends', async () => {
  const { confine } = await open()
  expect(confine('other', { seesGpus: true })?.unallocatedGpus).toEqual([GPU])
  expect(confine('other', { seesGpus: true, isolate: { network: true } })?.unallocatedGpus).toEqual([])
  expect(confine('other')?.unallocatedGpus).toEqual([])
})

test('refuses the jobs of a member whose account cannot be used', async () => {
  const member = `12D3KooW${'a'.repeat(44)}`
  const { isolation, confine } = await open({ config: { accounts: { [member]: 'no-such-roost-user' } } })
  expect(() => confine(member)).toThrow("cannot use the member's local account")
  expect(isolation.checks()).toMatchObject([{ state: 'ok' }, { state: 'warning' }])
})

test.each([
  [{ isolation: { read: ['data'] } }, 'plugins.aem.isolation.read.0: must be an absolute path'],
  ...['10.0.0.0/33', '10.0.0.5:0', 'nas:445', '10.0.0'].map((range): [Host['config'], string] => [
    { isolation: { addresses: [range] } },
    'must be an IP address',
  ]),
  [{ isolation: { netwrok: 'host' } }, 'netwrok'],
  [{ accounts: { bob: 'bob' } }, 'any member can choose this name'],
  [{ users: '0-5' }, 'plugins.aem.users'],
])('rejects the setting %j', (config, message) => expect(open({ config })).rejects.toThrow(message))

test('does not start with damaged settings', async () => {
  const { base } = await open()
  writeFileSync(join(base, 'private/data/isolation.json'), '{"enabled": tr')
  await expect(open({ base })).rejects.toThrow(/isolation\.json is damaged; delete it/)
})

describe('sharing', () => {
  test.each([
    ['missing', 'does not exist'],
    ['private', 'keys'],
    ['private/data/units', 'keys'],
    ['/', 'keys'],
    ['/dev/null', '/dev'],
    [tmpdir(), 'keys'],
  ])('refuses %s', async (path, problem) => {
    const { isolation, share } = await open()
    await expect(share(path)).rejects.toThrow(problem)
    expect(isolation.report().paths).toEqual([])
  })

  test('refuses a path inside a writable one, in either order', async () => {
    const { share } = await open()
    await share('sets', 'write')
    await expect(share('sets/inner')).rejects.toThrow('which jobs can change')
    await share('sets', 'read')
    await share('sets/inner', 'write')
    await expect(share('sets', 'write')).rejects.toThrow('which jobs can change')
  })

  test('follows a link only while its target may be shared', async () => {
    const { base, isolation, share } = await open()
    const [link, source] = [join(base, 'linked'), join(base, 'sets')]
    symlinkSync(source, link)
    await share(link)
    expect(isolation.mounts()).toMatchObject([
      { source, path: source },
      { source, path: link },
    ])
    rmSync(link)
    symlinkSync('private', link)
    expect(isolation.mounts()).toEqual([])
    expect(isolation.checks()[1]?.detail).toContain(`${link} is not shared`)
  })

  test('a command can remove a configured path', async () => {
    const base = realpathSync(temporaryDirectory())
    const { isolation, share } = await open({ base, config: { isolation: { write: [`${base}/sets/`] } } })
    expect(isolation.mounts()).toMatchObject([{ isWritable: true }])
    expect((await share('sets', 'none')).paths).toEqual([])
    await expect(share('sets', 'none')).rejects.toThrow('is not among the shared paths')
  })
})
