import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { parseTicket } from '../../../overlay/index.ts'
import { InternetGrid } from '../../support/internet-grid.ts'
import { until, type Machine } from '../../support/machine.ts'
import { addressOf, whyNoNamespaces, type TestHost } from '../../support/namespaces.ts'
import { startNginx, startTinyproxy } from '../../support/proxies.ts'
import { whyUnavailable } from '../../support/test-cluster.ts'
import { socketFetch } from '../../../node/client/index.ts'
import { SOCKET_NAME } from '../../../node/data/index.ts'

const MANUAL = readFileSync(join(import.meta.dirname, '../../../docs/operations/deploy.md'), 'utf8')
const whyNot = whyNoNamespaces() ?? whyUnavailable(['nginx', 'tinyproxy', 'openssl'])

describe.skipIf(whyNot !== undefined)('a grid', { timeout: 240_000 }, () => {
  let grid: InternetGrid
  beforeEach(() => void (grid = new InternetGrid()))
  afterEach(async () => {
    await grid.end()
    expect(grid.machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
  })

  test('is joined through a forwarded port, which a node dials again after a break and a restart', async () => {
    const [hubHost, deskHost] = [grid.internet.publicHost(), grid.internet.hiddenHost()]
    grid.internet.allowOnly(deskHost, 'output', 2222)
    const [hub, desk] = [grid.machineOn('hub', hubHost), grid.machineOn('desk', deskHost)]
    const forward = (): ChildProcess => {
      const script = `net.createServer((one) => stream.pipeline(one, net.connect(7667), one, () => {})).listen(2222)`
      const child = spawn(hubHost.through[0], [...hubHost.through.slice(1), process.execPath, '-e', script])
      onTestFinished(() => void child.kill('SIGKILL'))
      return child
    }
    const isCutOff = async (): Promise<boolean> => 'unreachedPeers' in (await desk.ask('/status'))
    const tunnel = forward()
    await hub.up()
    const daemon = await desk.up('--join', (await hub.json('invite')).ticket, '--connect', `${addressOf(hubHost)}:2222`)
    await hub.untilAlive(2)

    tunnel.kill('SIGKILL')
    await until('the tunnel is missed', isCutOff)
    forward()
    await until('the tunnel is used again', async () => !(await isCutOff()))
    await desk.kill(daemon)
    await desk.up()
    await until('the tunnel is remembered', async () => !(await isCutOff()))
    await desk.untilAlive(2)
  })

  test('is usable from behind a firewall and an HTTP proxy, through nginx on port 443', async () => {
    const { internet } = grid
    const [hubHost, labHost, proxyHost] = [internet.publicHost(), internet.publicHost(), internet.publicHost()]
    const [officeHost, laptopHost] = [internet.hiddenHost(), internet.hiddenHost()]
    internet.allowOnly(officeHost, 'output', 8888)
    internet.allowOnly(laptopHost, 'output', 443)
    const [hub, lab] = [grid.machineOn('hub', hubHost), grid.machineOn('lab', labHost)]
    const location = /```nginx\n([^`]+)/.exec(MANUAL)![1]!
    const nginx = await startNginx(
      hubHost,
      hub.home,
      `${location} location /plain { proxy_pass http://127.0.0.1:7667; }`,
    )
    onTestFinished(() => void nginx.kill('SIGKILL'))
    const tinyproxy = await startTinyproxy(proxyHost, hub.home, 443)
    onTestFinished(() => void tinyproxy.kill('SIGKILL'))
    const origin = `wss://${addressOf(hubHost)}`
    const trust = { NODE_EXTRA_CA_CERTS: join(hub.home, 'cert.pem') }
    const proxy = (password: string): string => `http://lab:${password}@${addressOf(proxyHost)}:8888`
    const office = grid.machineOn('office', officeHost, { ...trust, HTTPS_PROXY: proxy('ses%61me') })
    const laptop = grid.machineOn('laptop', laptopHost, {
      ...trust,
      HTTPS_PROXY: proxy('wrong'),
      NO_PROXY: '192.0.2.0/24',
    })

    Object.assign(hub.env, trust)
    await hub.up('--announce', `${origin}/roost`)
    const { ticket } = await hub.json('invite', '--uses', '3')
    expect(parseTicket(ticket).addresses[0]).toContain('/tcp/443/tls/ws/http-path/roost/')
    await lab.up('--join', ticket)
    expect((await lab.run('net', 'connect', `${origin}/roost`)).stderr).toContain('NODE_EXTRA_CA_CERTS')
    await office.up('--join', ticket)
    for (const here of [hub, lab, office]) await untilFinds(here, 3)
    await laptop.up('--join', ticket, '--client')
    await untilFinds(laptop, 3)

    await expectJobRuns(office, 'lab')
    await expectJobRuns(lab, 'office')
    await expectJobRuns(laptop, 'office')
    await expectFileMoves(office, 'one', 3)
    await expectFileMoves(laptop, 'two', 3)
    expect(await pathsOf(office)).toMatchObject({ hub: 'proxy', lab: 'relayed' })
    await until('the client reports the firewall', async () =>
      /by WebSocket: hub[^]*lab: port 7667 is blocked/.test((await laptop.run('net', 'check')).stdout),
    )
    expect((await hub.run('net', 'check')).stdout).toContain(`${origin}/roost accepts WebSockets`)
    expect((await laptop.run('net', 'connect', `${origin}/plain`)).stderr).toContain('must pass on the Upgrade')
  })

  test('needs one open port, also through an HTTP proxy, and ignores plugins.xfs.port', async () => {
    const { internet } = grid
    const [oneHost, twoHost, officeHost] = [internet.publicHost(), internet.publicHost(), internet.hiddenHost()]
    const [one, two] = [
      grid.machineOn('one', oneHost),
      grid.machineOn('two', twoHost, { ROOST_LISTEN: addressOf(twoHost) }),
    ]
    internet.allowOnly(twoHost, 'input', 7667)
    two.configure('plugins: { xfs: { port: 7668 } }')
    await one.up()
    const { ticket } = await one.json('invite', '--uses', '2')
    await two.up('--join', ticket)
    for (const here of [one, two]) await untilFinds(here, 2)
    await expectFileMoves(one, 'data', 2)
    await untilReports(two, 'one: direct, on port 7667')
    await untilReports(one, 'two: direct, on port 7667')
    const listening = (host: TestHost): string[] =>
      runOn(host, 'ss', '-Hltn')
        .match(/\S+:\d+/g)!
        .filter((address) => !address.startsWith('127.'))
        .sort()
    // `net check` has opened a port for a few seconds, to test whether jobs could connect.
    const soon = { timeout: 30_000 }
    await expect.poll(() => listening(oneHost), soon).toEqual(['0.0.0.0:7667', '[::]:7667'])
    await expect.poll(() => listening(twoHost), soon).toEqual([`${addressOf(twoHost)}:7667`])

    internet.allowOnly(officeHost, 'output', 8888)
    const tinyproxy = await startTinyproxy(oneHost, one.home, 7667)
    onTestFinished(() => void tinyproxy.kill('SIGKILL'))
    const office = grid.machineOn('office', officeHost, { https_proxy: `lab:wrong@${addressOf(oneHost)}:8888` })
    const { stderr } = await office.run('join', ticket)
    expect(stderr).toContain('check the user name and password in HTTPS_PROXY')
    expect(stderr).not.toContain('wrong')
    office.env['https_proxy'] = `lab:sesame@${addressOf(oneHost)}:8888`
    await office.up('--join', ticket)
    await office.untilAlive(3)
  })

  test('punches holes where the NATs allow it, and relays otherwise', async () => {
    const { internet } = grid
    const relay = grid.machineOn('relay', internet.publicHost())
    const [home, hut] = [grid.machineOn('home', internet.hiddenHost()), grid.machineOn('hut', internet.hiddenHost())]
    const strict = grid.machineOn('strict', internet.hiddenHost({ isSymmetric: true }))
    const daemon = await relay.up()
    const { ticket } = await relay.json('invite', '--uses', '3')
    for (const here of [home, hut, strict]) await here.up('--join', ticket)
    for (const here of [home, hut, strict]) await untilFinds(here, 4)
    await untilCounts(hut, 'reach_punched_connections')
    await until('home has admitted the connection', async () => (await pathsOf(home))['hut'] === 'punched')
    await untilCounts(strict, 'reach_failed_punches')
    for (const here of [home, hut])
      await until('it is still relayed', async () => (await here.ask('/status')).reach === 'relayed')
    await expectJobRuns(strict, 'home')
    expect(await pathsOf(strict)).toMatchObject({ relay: 'tcp', home: 'relayed' })

    await relay.kill(daemon)
    for (const here of [home, hut]) await here.untilAlive(2)
    await untilFinds(hut, 2)
    await expectFileMoves(hut, 'data', 2)
  })

  test('meets again after all machines restart at new addresses, by mDNS or by `net connect`', async () => {
    const hosts = [1, 2, 3].map(() => grid.internet.publicHost())
    const machines = hosts.map((host, index) => grid.machineOn(`n${index + 1}`, host))
    const [one, two, three] = machines as [Machine, Machine, Machine]
    const daemons = [await one.up()]
    const { ticket } = await one.json('invite', '--uses', '2')
    for (const here of [two, three]) daemons.push(await here.up('--join', ticket))
    for (const here of machines) await here.untilAlive(3)
    await Promise.all(machines.map((here, index) => here.kill(daemons[index]!)))
    const addresses = hosts.map((host) => grid.internet.readdress(host))

    let log = ''
    ;(await three.up()).stderr!.on('data', (text: Buffer) => (log += text.toString()))
    await one.up('--mdns')
    two.configure('mdns: true')
    await two.up()
    for (const here of [one, two]) await here.untilAlive(2)
    expect(runOn(hosts[2]!, 'ss', '-Hlun')).toBe('')
    expect((await three.run('status')).stdout).toContain('warning  cannot reach any other node (n1, n2)')
    expect((await three.run('doctor')).stdout).toMatch(
      /(warning|failed) +peers +cannot reach[^]*roost node net connect/,
    )
    await until('it logs a warning', () => log.includes('cannot reach any other node'))

    expect(await one.json('net', 'connect', addresses[2]!)).toMatchObject({
      name: 'n3',
      address: `${addresses[2]}:7667`,
    })
    for (const here of machines) await here.untilAlive(3)
    expect(await three.ask('/status')).not.toHaveProperty('unreachedPeers')
  })

  test("advertises an interface's public address", async () => {
    const host = grid.internet.publicHost()
    // libp2p takes this documentation prefix (RFC 9637) for public, unlike the older ones.
    runOn(host, 'ip', 'addr', 'add', '3fff::7/128', 'dev', 'eth', 'nodad')
    const machine = grid.machineOn('server', host)
    await machine.up()
    expect((await machine.ask('/status')).addresses.join()).toContain('/ip6/3fff::7/tcp/7667')
  })
})

function runOn({ through: [ip, ...prefix] }: TestHost, ...command: string[]): string {
  return execFileSync(ip!, [...prefix, ...command], { encoding: 'utf8' })
}

function untilFinds(here: Machine, count: number): Promise<void> {
  const query = { where: 'FreeStore > 0', count }
  return until(
    `${here.env['ROOST_NAME']} finds ${count} stores`,
    async () => (await here.ask('/find', query)).nodes.length === count,
  )
}

function untilReports(here: Machine, detail: string): Promise<void> {
  return until(detail, async () =>
    (await here.ask('/net/check', {})).checks.some((check: any) => check.detail === detail),
  )
}

function untilCounts({ dataDir }: Machine, counter: string): Promise<void> {
  const fetch = socketFetch(join(dataDir, SOCKET_NAME), { signal: AbortSignal.timeout(130_000), unreachableHint: '' })
  return until(counter, async () => (await (await fetch('/metrics')).text()).includes(counter), 120_000)
}

async function pathsOf(here: Machine): Promise<Record<string, string>> {
  return Object.fromEntries((await here.ask('/net/check', {})).connections.map(({ name, path }: any) => [name, path]))
}

async function expectJobRuns(here: Machine, target: string): Promise<void> {
  const ran = await here.run('run', '--where', `Name == "${target}"`, '--', 'echo', 'done')
  expect(ran, ran.stderr).toMatchObject({ status: 0, stdout: 'done\n' })
}

/** Writes a file of several objects to every store, and reads it back. */
async function expectFileMoves(here: Machine, volume: string, storesCount: number): Promise<void> {
  const bytes = Buffer.from(Uint32Array.from({ length: 2_000_000 }, (_, index) => index).buffer)
  writeFileSync(join(here.home, 'sent'), bytes)
  await here.json('fs', 'mk', volume, '--copies', String(storesCount), '--quorum', String(storesCount))
  await until('every store has the file', async () => Boolean(await here.json('fs', 'put', 'sent', `${volume}:/file`)))
  await here.json('fs', 'get', `${volume}:/file`, 'received')
  expect(readFileSync(join(here.home, 'received')).equals(bytes)).toBe(true)
}
