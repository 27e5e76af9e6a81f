import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { CARDS, LOADS, nvidiaSmi, PROCESSES, writeTree } from '../../../support/gpus.ts'
import { until } from '../../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../../support/owners.ts'
import { findFreePort } from '../../../support/ports.ts'
import { startPrometheus, type Prometheus } from '../../../support/prometheus.ts'
import { askRaw, loopbackOf } from '../../../support/raw-http.ts'
import { hasSshd, startSshd } from '../../../support/sshd.ts'
import { whyUnavailable } from '../../../support/test-cluster.ts'
import { hasChromium, HOSTILE, openConsole, type ConsoleBrowser } from '../../../clients/web/browser.ts'
import { loginBody, redeem, Visitor } from './visitor.ts'

const isUnavailable =
  NO_OWNERS || !hasChromium || !hasSshd || whyUnavailable(['curl', 'openssl', 'prometheus', 'promtool'])
const example = (name: string): string =>
  readFileSync(new URL(`../../../../examples/prometheus/${name}`, import.meta.url), 'utf8')
const failure = (code: string): object => ({ error: { code } })
const linkOf = async (user: Owner, ...flags: string[]): Promise<string> =>
  (await user.json('ui', '--print', ...flags)).url

async function curlAs({ asUser: [program, ...before], env }: Owner, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(program!, [...before, 'curl', '-sS', ...args], { env })).stdout
}

/** Runs `roost ui` with a browser that only records its argument, and returns that. */
async function argumentOfBrowser(user: Owner, ...flags: string[]): Promise<string> {
  const file = user.write('opened', '')
  user.env['BROWSER'] = user.write('browser', `#!/bin/sh\nprintf %s "$1" > ${file}\n`, 0o755)
  expect(await user.json('ui', ...flags)).toMatchObject({ isOpened: true })
  await until('the browser has run', () => statSync(file).size > 0)
  return readFileSync(file, 'utf8')
}

// The tests share a grid and build on each other.
describe.skipIf(isUnavailable)('what a grid serves to browsers and to Prometheus', () => {
  let grid: OwnersGrid
  let sockets: string
  let owner: Owner, lender: Owner, guest: Owner, client: Owner
  let ui: ConsoleBrowser
  let admin: Visitor
  let prometheus: Prometheus
  let endpoint: { port: number; url: string; token: string }
  let jobId: string
  let cert: string, key: string

  beforeAll(async () => {
    grid = new OwnersGrid()
    chmodSync((sockets = mkdtempSync(join(tmpdir(), 'sockets-'))), 0o1777)
    const gpu = { [CARDS]: '0, GPU-0, NVIDIA A10, 24576', [LOADS]: '0, 0, 25', [PROCESSES]: '' }
    writeTree(grid.installed, { 'nvidia-smi': nvidiaSmi(gpu) })
    const config = JSON.stringify({
      plugins: { monitor: { interval: '1s' }, aem: { copies: 1 } },
      labels: { Site: `${HOSTILE}\\` },
      sensors: { Heat: { run: 'echo 21' } },
    })
    const options = { config, settings: { ROOST_SHARED_DIR: sockets } }
    owner = await grid.add('owner', options)
    await owner.json('fs', 'mk', 'vault', '--copies', '1', '--encrypted', '--shared')
    const post = `curl -s --unix-socket "$ROOST_SOCKET" http://roost/aem/metrics --json '{"progress": 0.5}'`
    const job = { run: `while :; do ${post}; sleep 3; done`, cores: 1 }
    jobId = (await owner.json('submit', owner.write('job.yaml', JSON.stringify(job)))).id
    await until('the job runs', async () => (await owner.ask(`/aem/jobs/${jobId}`)).state === 'running')
    endpoint = await owner.json('prometheus', 'on', '--port', String(await findFreePort()))
    owner.write('roost.token', `${endpoint.token}\n`)
    const scraping = example('prometheus.yml').replace('9667', String(endpoint.port)).replace('15s', '2s')
    prometheus = await startPrometheus(owner.write('prometheus.yml', scraping))
    lender = await grid.user('lender', options)
    guest = await grid.user('guest', options)
    client = await grid.user('client', options)
    ;[cert, key] = [owner.write('cert.pem', ''), owner.write('key.pem', '')]
    const request =
      'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost'
    execFileSync('openssl', [...request.split(' '), '-out', cert, '-keyout', key], { stdio: 'ignore' })
  })

  afterAll(async () => {
    await Promise.all([ui?.close(), prometheus?.end()])
    await grid.end()
    rmSync(sockets, { recursive: true })
    expect(grid.owners.flatMap(({ uncaught }) => uncaught)).toEqual([])
  })

  test('without a browser, `roost ui` prints a one-time link and how to forward its port', async () => {
    const { stdout, stderr } = await owner.run('ui')
    expect(stdout).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/#login=\w+\n$/)
    const { port } = new URL(stdout)
    expect(stderr).toContain(`ssh -N -L ${port}:127.0.0.1:${port} owner@`)
    admin = await Visitor.logIn(stdout)
    expect(await redeem(stdout)).toMatchObject({ status: 401, body: failure('LOGIN_REQUIRED') })
  })

  test("the link in a browser's arguments is useless to another Unix user", async () => {
    const link = await argumentOfBrowser(owner)
    const login = [`${admin.origin}/console/login`, '-d', loginBody(link)]
    expect(await curlAs(guest, ...login)).toContain('only in a browser of the Unix user')
    expect(await curlAs(owner, ...login)).toContain('"token"')
  })

  test('refuses other hosts, other sites and lasting credentials', async () => {
    expect((await admin.send('/status')).status).toBe(200)
    expect((await admin.send('/status', { headers: { authorization: `Bearer ${endpoint.token}` } })).status).toBe(401)
    for (const headers of [
      { host: 'example.org' },
      { origin: 'http://127.0.0.1:1' },
      { 'sec-fetch-site': 'same-site' },
    ])
      expect((await admin.send('/status', { headers })).body).toMatchObject(failure('DENIED'))
    for (const path of ['/vo/backup', '/vo/%62ackup', '/vo/credentials', '/console/links', '/xfs/transfers'])
      expect((await admin.ask(path, {})).error.message).toContain('not available in the web console')
    expect(
      await admin.ask('/console/downloads', { path: '/monitor/prometheus/endpoint', filename: 'x' }),
    ).toMatchObject(failure('DENIED'))
    for (const body of ['null', '{', `{"a":${'['.repeat(9_000)}${']'.repeat(9_000)}}`])
      expect((await admin.send('/invites', { method: 'POST', body })).body).toMatchObject(failure('USAGE'))
    expect((await askRaw(loopbackOf(admin.origin), '/assets/..%2f..%2froost.js')).status).toBe(404)
  })

  test('works through `ssh -L`, where a stored page is saved and never shown', async () => {
    const sshd = await startSshd()
    const link = new URL(await linkOf(owner))
    const port = await findFreePort()
    const ssh = spawn(join(sshd.path, 'ssh'), [
      '-N',
      '-L',
      `127.0.0.1:${port}:${link.host}`,
      sshd.url.replace('sftp', 'ssh'),
    ])
    onTestFinished(() => {
      ssh.kill()
      sshd.end()
    })
    await until('ssh forwards the port', () => askRaw({ host: '127.0.0.1', port }, '/').then(Boolean, () => false))
    link.host = `localhost:${port}`
    ui = await openConsole(link.href)
    const { page } = ui
    expect([page.url(), await page.context().cookies()]).toEqual([`${link.origin}/`, []])

    const path = '/xfs/files/vault/page.html'
    const body = '<script>alert(1)</script>'.repeat(400_000)
    expect((await admin.send(path, { method: 'PUT', body })).body).toMatchObject({ sizeBytes: body.length })
    expect((await admin.send(path, { headers: { range: `bytes=${body.length}-` } })).status).toBe(416)
    const { url } = await admin.ask('/console/downloads', { path, filename: 'page.html' })
    const tab = await page.context().newPage()
    const saving = tab.waitForEvent('download')
    await expect(tab.goto(link.origin + url)).rejects.toThrow(/Download is starting|ERR_ABORTED/)
    expect(hash('sha256', readFileSync(await (await saving).path()))).toBe(hash('sha256', body))
    expect((await askRaw(loopbackOf(admin.origin), url)).status).toBe(403)
    await tab.close()
    ui.expectNoProblems()
    await expect(page.evaluate("document.body.innerHTML = '<b>markup</b>'")).rejects.toThrow('TrustedHTML')
    expect((await page.goto(`${link.origin}/api${path}`))?.status()).toBe(401)
  })

  test('a guest acts as themselves, until they are revoked', async () => {
    await owner.json('node', 'guests', 'on')
    await guest.json('join', (await admin.ask('/invites', { ttlMs: 600_000 })).ticket, '--via', 'owner')
    const visitor = await Visitor.logIn(await linkOf(guest))
    expect(await visitor.ask('/console/session')).toMatchObject({ member: { name: 'guest' }, isOwner: false })
    expect(await visitor.ask('/invites', { ttlMs: 60_000 })).toMatchObject(failure('DENIED'))
    await owner.json('vo', 'inviters', 'add', 'guest')
    expect(await visitor.ask('/invites', { ttlMs: 60_000 })).toHaveProperty('ticket')
    expect(await visitor.ask(`/aem/jobs/${jobId}/cancel`, {})).toMatchObject(failure('DENIED'))
    expect(await visitor.ask(`/aem/jobs/${jobId}/description`)).toMatchObject(failure('DENIED'))
    expect(await visitor.ask('/vo/revocations', { targets: ['owner'] })).toMatchObject(failure('DENIED'))
    expect(await visitor.ask('/xfs/files/vault/page.html')).toMatchObject(failure('KEY_REQUIRED'))
    const audited = async (): Promise<string[]> =>
      (await admin.ask('/vo/audit')).records.map(
        (one: any) => `${one.member?.name} ${one.via} ${one.action} ${one.result}`,
      )
    for (const record of ['console.login ok', 'vo.invite ok', 'job.cancel DENIED'])
      await expect.poll(audited).toContain(`guest console ${record}`)

    await ui.page.goto(await linkOf(guest))
    await ui.page.getByRole('navigation', { name: 'Main' }).waitFor()
    const stream = await visitor.follow(`/aem/jobs/${jobId}/events?follow=true`)
    expect(stream.statusCode).toBe(200)
    expect(await admin.ask('/vo/revocations', { targets: ['guest'] })).toHaveProperty('revoked')
    expect(await visitor.ask('/nodes')).toMatchObject(failure('LOGIN_REQUIRED'))
    await until('the stream is cut', () => stream.destroyed)
    await ui.page.reload()
    await ui.page.getByText('guest has been revoked').waitFor()
    await guest.json('ui', '--stop')
    await until("the guest's process has ended", () => !existsSync(join(guest.dataDir, 'ui.sock')))
  })

  test("a node-only machine's console reads, but signs nothing", async () => {
    await grid.start(lender, '--join', (await admin.ask('/invites', { ttlMs: 600_000, role: 'node' })).ticket)
    const visitor = await Visitor.logIn(await linkOf(lender))
    expect((await visitor.ask('/nodes')).nodes).toHaveLength(2)
    expect(await visitor.ask('/invites', { ttlMs: 60_000 })).toMatchObject(failure('NOT_MEMBER'))
    await visitor.send('/console/session', { method: 'DELETE' })
    expect(await visitor.ask('/nodes')).toMatchObject(failure('LOGIN_REQUIRED'))
  })

  test('Prometheus scrapes every node, and answers every query of the dashboard', async () => {
    const { panels, templating } = JSON.parse(example('grafana-dashboard.json'))
    const queries: string[] = [
      ...panels.flatMap(({ targets }: any) => targets.map(({ expr }: any) => expr)),
      ...templating.list.flatMap(({ query }: any) => /^label_values\((.*), \w+\)$/.exec(query)?.[1] ?? []),
      'count(roost_node_memory_used_bytes > 0) == 2',
      'roost_node_gpu_utilization_ratio == 0.25',
      `roost_node_info{node="lender-pc", site=${JSON.stringify(`${HOSTILE}\\`)}}`,
      `roost_unit_custom{job_id="${jobId}", owner="owner", name="progress"} == 0.5`,
    ]
    for (const query of queries) {
      const expression = query.replaceAll('$instance', `127.0.0.1:${endpoint.port}`).replaceAll('$node', '.*')
      await until(`${query} has a result`, async () => (await prometheus.query(expression)).length > 0)
    }
    const { stdout: input } = await lender.run('prometheus', 'scrape')
    expect(input).toContain('roost_node_up{node="owner-pc"')
    expect(spawnSync('promtool', ['check', 'metrics'], { input, encoding: 'utf8' })).toMatchObject({
      status: 0,
      stderr: '',
    })
    const printed = owner.write('printed.yml', (await owner.run('prometheus')).stdout)
    expect(execFileSync('promtool', ['check', 'config', printed], { encoding: 'utf8' })).toContain('SUCCESS')
  })

  test("a client machine's console signs with its login, until that is logged out", async () => {
    const daemon = await client.up('--client', '--join', (await owner.json('invite', '--self')).ticket)
    await grid.untilAll(
      'the login is known',
      async (each) => (await each.ask('/vo/sessions?member=owner')).sessions.length === 2,
    )
    const visitor = await Visitor.logIn(await linkOf(client))
    expect(await visitor.ask('/console/session')).toMatchObject({ member: { name: 'owner' }, isClient: true })
    await expect.poll(() => visitor.ask(`/aem/jobs/${jobId}`)).toMatchObject({ state: 'running' })
    expect(await visitor.ask(`/aem/jobs/${jobId}/cancel`, {})).toMatchObject({ id: jobId })
    await client.ask('/vo/logouts', { targets: [] })
    expect(await visitor.ask('/nodes')).toMatchObject(failure('LOGIN_REQUIRED'))
    await client.kill(daemon)
  })

  test('a restart ends browser sessions but not scraping, and a killed node stays down', async () => {
    await lender.kill(lender.daemon!)
    await expect
      .poll(() => prometheus.query('roost_node_up{node="lender-pc"}'), { timeout: 90_000 })
      .toMatchObject([{ value: 0 }])
    const port = String(await findFreePort())
    const visitor = await Visitor.logIn(await linkOf(owner, '--port', port))
    await owner.kill(owner.daemon!)
    await grid.start(owner)
    await linkOf(owner, '--port', port)
    expect(await visitor.ask('/status')).toMatchObject(failure('LOGIN_REQUIRED'))
    const scraped = await curlAs(guest, '--oauth2-bearer', endpoint.token, endpoint.url)
    expect(scraped.match(/^roost_node_up.*/gm)?.sort()).toEqual([
      `roost_node_up{node="lender-pc",node_id="${lender.id}"} 0`,
      `roost_node_up{node="owner-pc",node_id="${owner.id}"} 1`,
    ])
  })

  test('serves both over TLS, and only so beyond loopback', async () => {
    expect((await owner.run('ui', '--print', '--listen', '0.0.0.0')).stderr).toContain('needs TLS')
    const tls = ['--tls-cert', cert, '--tls-key', key]
    const redirect = new URL(await argumentOfBrowser(owner, ...tls))
    expect(statSync(redirect).mode & 0o777).toBe(0o600)
    const page = await ui.page.context().browser()!.newPage({ ignoreHTTPSErrors: true })
    await page.goto(redirect.href, { waitUntil: 'commit', timeout: 90_000 })
    await page.getByRole('navigation', { name: 'Main' }).waitFor({ timeout: 90_000 })
    expect(page.url()).toMatch(/^https:\/\/localhost:\d+\/$/)
    const headers = await curlAs(owner, '--cacert', cert, '--head', page.url())
    for (const text of ["script-src 'self';", "frame-ancestors 'none'", 'nosniff']) expect(headers).toContain(text)
    expect(headers).not.toContain('unsafe')
    expect(await owner.json('ui', '--stop')).toEqual({ endedCount: 1 })
    const { url } = await owner.json('prometheus', 'on', ...tls)
    expect(url).toBe(`https://localhost:${endpoint.port}/metrics`)
    expect(await curlAs(owner, '--cacert', cert, '--oauth2-bearer', endpoint.token, url)).toContain('roost_node_up')
  })
})
