import { execFile, type ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { connect as connectTo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { connect, type RoostClient } from '../../../../client.ts'
import { Machine, until } from '../../../support/machine.ts'
import { findFreePort } from '../../../support/ports.ts'
import { askRaw, loopbackOf, socketOf } from '../../../support/raw-http.ts'
import { Visitor } from '../console/visitor.ts'

const machine = new Machine({ ROOST_NAME: 'here', DAEMON_ONLY: 'private' })
let daemon: ChildProcess
let grid: RoostClient
let endpoint: { socket: string; url: string; token: string }

beforeAll(async () => {
  daemon = await machine.up()
  endpoint = await machine.json('api', 'env')
  grid = await connect({ dataDir: machine.dataDir, userDir: machine.userDir })
  await machine.ask('/v1/volumes', { name: 'home' })
  await machine.ask('/v1/volumes', { name: 'vault', isEncrypted: true })
})
afterAll(async () => {
  await machine.end()
  expect(machine.uncaught).toEqual([])
})

async function curl(path: string, ...args: string[]): Promise<string> {
  const all = ['-sS', '--noproxy', '*', '--oauth2-bearer', endpoint.token, endpoint.url + path, ...args]
  return (await promisify(execFile)('curl', all, { maxBuffer: Infinity })).stdout
}
const call = async (path: string, body?: unknown): Promise<any> =>
  JSON.parse(await curl(path, ...(body === undefined ? [] : ['-d', JSON.stringify(body)])))

describe('curl', () => {
  test('submits a job with files and secrets, follows it and reads its results', async () => {
    const job = { run: 'mkdir out; cat in/a b | tee "out/ü 100%[1].txt"; echo $TOKEN >&2; exit 3', hold: true }
    const files = { 'in/a': { text: 'one ' }, b: { base64: btoa('two\n') } }
    const request = { job, files, secrets: { TOKEN: 'shh' }, key: 'first' }
    const { id } = await call('/jobs', request)
    expect((await call('/jobs', request)).id).toBe(id)
    const following = curl(`/jobs/${id}/logs?follow=true&stream=stdout`)
    expect(await call(`/jobs/${id.slice(0, 20)}/wait?timeoutMs=50`)).toMatchObject({ id, state: 'held' })
    expect(await curl(`/jobs/${id}/logs`)).toBe('')
    await curl(`/jobs/${id}/release`, '-X', 'POST')
    expect(await following).toBe('one two\n')
    expect(await call(`/jobs/${id}/wait`)).toMatchObject({ state: 'failed', exitCode: 3 })
    expect(await curl(`/jobs/${id}/logs?label=true`)).toBe('[0] one two\n[0] shh\n')
    expect((await call(`/jobs/${id}/files`)).files).toMatchObject([{ name: 'out/ü 100%[1].txt', bytes: 8, unit: 0 }])
    expect(await curl(`/jobs/${id}/files/${encodeURI('out/ü 100%[1].txt')}`)).toBe('one two\n')
    expect((await call(`/jobs/${id}/files/missing`)).error.code).toBe('RECORD_NOT_FOUND')
    expect((await call(`/jobs/${id}/download`, {})).error.hint).toContain('`to`')
  })

  test('uploads and downloads a folder, and replaces local files only when told to', async () => {
    const [from, to] = [mkdtempSync(join(machine.home, 'sent-')), mkdtempSync(join(machine.home, 'got-'))]
    mkdirSync(join(from, 'deep'))
    writeFileSync(join(from, 'deep/key'), 'secret', { mode: 0o600 })
    writeFileSync(join(from, 'note'), 'new')
    expect(await call('/volumes/upload', { from, to: 'vault:/sent' })).toMatchObject({ filesCount: 2, bytes: 9 })
    writeFileSync(join(to, 'note'), 'my own')
    expect((await call('/volumes/download', { from: 'vault:/sent/.', to })).error.code).toBe('CONFLICT')
    expect(readFileSync(join(to, 'note'), 'utf8')).toBe('my own')
    await grid.download('vault:/sent/.', to, { force: true })
    expect(['note', 'deep/key'].map((name) => readFileSync(join(to, name), 'utf8'))).toEqual(['new', 'secret'])
    expect(statSync(join(to, 'deep/key')).mode & 0o777).toBe(0o600)
    await expect(grid.download('vault:/sent', join(to, 'missing/parent'))).rejects.toThrow('cannot write')
    expect((await call('/volumes/upload', { from: '-', to: 'vault:/sent' })).error.code).toBe('USAGE')
  })

  test('keeps the spelling of numbers that become text', async () => {
    const numbers = ['1799084839339285351', '1.0', '1.10', '1e3', '1E-5', '-0', '1e999', '7']
    const table = `{${numbers.map((number, at) => `"n${at}":${number}`).join()}}`
    const run = `echo ${numbers.map((_, at) => `$n${at} {n${at}}`).join(' ')}`
    const job = `{"run":"${run}","cores":1.0,"env":${table},"labels":${table}}`
    const body = `{"job":${job},"rows":[${table}],"directory":"${mkdtempSync(join(machine.home, 'rows-'))}"}`
    const { id } = JSON.parse(await curl('/jobs', '-d', body))
    expect(Object.values((await call(`/jobs/${id}/wait`)).description.labels)).toEqual(numbers)
    expect(await curl(`/jobs/${id}/logs`)).toContain(numbers.map((number) => `${number} ${number}`).join(' '))
  })

  test.each([
    ['repeats its output', 'same', 'same\nend\n', false],
    ['prints something else', '$ROOST_ATTEMPT', '1\n2\nend\n', true],
  ])('gives a follower one output, or an error, if a retry %s', async (_, word, expected, fails) => {
    const run = `trap 'exit 1' USR1; echo ${word}; while [ $ROOST_ATTEMPT = 1 ]; do sleep 0.1; done; echo end`
    const job = await grid.submit({ run, retry: { exit: 1 } })
    let output = ''
    const follow = async (): Promise<void> => {
      for await (const chunk of job.follow({ stream: 'stdout' })) {
        if (output === '') await job.signal('USR1')
        output += chunk
      }
    }
    const [{ status }] = await Promise.allSettled([follow()])
    expect([output, status]).toEqual([expected, fails ? 'rejected' : 'fulfilled'])
  })

  test('follows output that is larger than any buffer', async () => {
    const { id } = await call('/jobs', { job: { run: 'seq 500000' } })
    const expected = Array.from({ length: 500_000 }, (_, index) => `${index + 1}\n`).join('')
    expect((await curl(`/jobs/${id}/logs?follow=true`)) === expected).toBe(true)
  })

  test.each([
    [{ run: 'true' }, 'body.job: expected the fields of a job file'],
    [{ job: { run: 'true' }, dirctory: '/' }, 'dirctory'],
    [{ job: { run: 'true', coers: 2 } }, 'coers: no such field'],
    [{ job: { run: 'true', stage: { here: true } } }, 'has no `directory`'],
    [{ job: { run: 'true', stage: { in: ['a'] } }, directory: '.' }, 'absolute'],
    [{ job: { run: 'true', stage: { in: ['a'] } }, directory: machine.home }, 'does not exist'],
    [{ job: { run: 'true' }, files: { '../a': { text: '' } } }, 'inside the sandbox'],
    [{ job: { run: 'true' }, files: { a: { base64: 'not base64!' } } }, 'invalid base64'],
    [{ job: { run: 'true', stage: 'here' }, files: { a: { text: '' } } }, 'stage: expected a mapping'],
    [{ job: { run: 'true', secrets: ['DAEMON_ONLY'] } }, 'give the value of DAEMON_ONLY'],
    [{ job: { run: 'true', 'env-from': 'active' }, directory: machine.home }, 'does not say which venv'],
    [{ job: { run: 'true', volumes: ['home:/a'] } }, 'only the name of a volume'],
  ])('is told what is wrong with submission %#', async (request, message) => {
    expect((await call('/jobs', request)).error.message).toContain(message)
  })

  test("is told which of an action's parameters is wrong", async () => {
    const { id } = await call('/jobs', { job: { run: 'true', hold: true } })
    const { error } = await call(`/jobs/${id}/resize`, { count: -1 })
    expect(error).toMatchObject({ code: 'USAGE', message: expect.stringMatching(/^body\.count: /) })
    await call(`/jobs/${id}/cancel`, {})
  })

  test('uses an encrypted volume, and copies between volumes', async () => {
    const content = randomBytes(1_000_000).toString('hex')
    writeFileSync(join(machine.home, 'data.txt'), content)
    await curl('/xfs/files/vault/a.txt', '-T', join(machine.home, 'data.txt'), '-H', 'transfer-encoding: chunked')
    expect(await curl('/xfs/files/vault/a.txt', '-r', '5-9')).toBe(content.slice(5, 10))
    const [from, to] = ['vault', 'home'].map((volume) => ({ volume, path: '/a.txt' }))
    const { id } = await call('/xfs/transfers', { from, to })
    await until('the copy is done', async () => (await machine.ask(`/v1/xfs/transfers/${id}`)).state === 'done')
    expect((await curl('/xfs/files/home/a.txt')) === content).toBe(true)
  })

  test('has its other requests signed', async () => {
    const { id: node } = await call('/status')
    const { member } = await machine.ask('/console/identity')
    expect(await call('/invites', { ttlMs: 60_000 })).toHaveProperty('ticket')
    const published = await call('/applications', { name: 'web', endpoints: ['tcp://127.0.0.1:80'] })
    expect(published.owner).toBe(member.id)
    expect(await call('/applications/removals', { node, name: 'web' })).toEqual({ removed: true })
    expect(await call(`/machines/${node}/inspect`, {})).toHaveProperty('incarnation')
    expect(await call('/monitor/alerts/changes', { type: 'notify', targets: [] })).toHaveProperty('warnings')
    expect(await curl('/vo/audit')).toContain('vo.invite')
  })
})

describe('nothing is signed', () => {
  test("without the token, or with Prometheus's", async () => {
    const port = await findFreePort()
    const { token } = await machine.json('prometheus', 'on', '--port', String(port))
    const request = { method: 'POST', body: '{"job": {"run": "true"}}' }
    const asScraper = { ...request, headers: { authorization: `Bearer ${token}` } }
    expect((await askRaw(loopbackOf(endpoint.url), '/v1/jobs', request)).status).toBe(403)
    expect((await askRaw(loopbackOf(endpoint.url), '/v1/jobs', asScraper)).status).toBe(403)
    expect([404, 405]).toContain((await askRaw({ host: '127.0.0.1', port }, '/v1/jobs', asScraper)).status)
  })

  test('for a page of the web console', async () => {
    const visitor = await Visitor.logIn((await machine.ask('/console/links', {})).url)
    expect(await visitor.ask('/status')).toHaveProperty('id')
    expect((await visitor.ask('/v1/jobs', { job: { run: 'true' } })).error.code).toBe('DENIED')
  })

  test('for a job, which can use only the volumes that it lists', async () => {
    await grid.write('home:/staged', Buffer.from('x'))
    const script = `api() { curl -s --noproxy '*' --unix-socket "$ROOST_SOCKET" http://roost/v1"$@"; echo; }
      api /jobs -d '{"job": {"run": "true"}}'
      api /xfs/files/home/staged
      api /xfs/volumes/vault -X DELETE
      api /xfs/files/vault/from-job -T staged`
    const job = await grid.run(script, { volumes: ['vault'], stage: { from: { staged: 'home:/staged' } } })
    await job.wait()
    const replies = (await job.logs()).trim().split('\n')
    expect(replies.map((line) => JSON.parse(line).error?.code)).toEqual(['DENIED', 'DENIED', 'DENIED', undefined])
    expect(await curl('/xfs/files/vault/from-job')).toBe('x')
  })
})

test('the OpenAPI document has every local route, with unique names and nothing to sign', async () => {
  const { text: json, body: document } = await askRaw(socketOf(machine.dataDir), '/v1/openapi.json')
  const operations = Object.values<object>(document.paths).flatMap((item) => Object.values(item))
  const ids = operations.map(({ operationId }) => operationId)
  expect(ids.filter((id, at) => ids.indexOf(id) !== at)).toEqual([])
  const signing = operations.filter((one) => /cbor|roost-statement/i.test(JSON.stringify(one)))
  // Only a guest's S3 key needs signed grants, which are an optional field.
  expect(signing.map(({ operationId }) => operationId)).toEqual(['postXfsS3Keys'])
  for (const [, name] of json.matchAll(/"\$ref":"(?:#\/components\/schemas\/)?(.*?)"/g))
    expect(document.components.schemas).toHaveProperty([name!])
  const rules = Object.entries<any>((await machine.ask('/openapi.json'))['x-roost-access'])
  const missing = rules.filter(([route, { callers }]) => {
    const [method = '', path = ''] = route.split(' ')
    const item = document.paths[path]?.[method.toLowerCase()] ?? document.paths[path.replace('/aem', '')]?.post
    return callers.includes('owner') && !item
  })
  const internal =
    /^PUT \/upgrade$|^\w+ \/(console|upgrade\/(packages|download)$|xfs\/(objects|recalls|.*\/mount\/)|aem\/(folders|units|result-backups|jobs\/\{id\}\/checkpoints))/
  expect(missing.map(([route]) => route).filter((route) => !internal.test(route))).toEqual([])
})

describe('scoped tokens', () => {
  const clientWith = async (...scopes: string[]): Promise<RoostClient> =>
    connect({
      url: endpoint.url,
      token: (await machine.ask('/node/tokens', { scopes })).token,
      userDir: '/nonexistent',
    })

  test('are created, listed and revoked on the command line', async () => {
    expect((await machine.run('api', 'token', 'create', '--scope', 'job')).stderr).toContain('no scope "job"')
    const { url, token, ...created } = await machine.json('api', 'token', 'create', '--scope', 'read', '--name', 'wall')
    expect(created.expiresAtMs - created.createdAtMs).toBe(30 * 86_400_000)
    expect(await machine.json('api', 'token', 'list')).toEqual({ tokens: [created] })
    const reader = await connect({ url, token })
    expect(await reader.find('Cores >= 1')).toMatchObject([{ name: 'here' }])
    await reader.listJobs()
    await machine.json('api', 'token', 'revoke', 'wall')
    await expect(reader.listJobs()).rejects.toThrow('revoked')
  })

  test.each([['read'], ['jobs', 'files']])('with %s, every route that needs more is refused', async (...scopes) => {
    const { token } = await machine.ask('/node/tokens', { scopes })
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
    const body = JSON.stringify({ name: 'x', endpoints: ['tcp://127.0.0.1:1'] })
    const admitted: string[] = []
    for (const base of [endpoint.url, new URL(endpoint.url).origin]) {
      const { paths } = (await (await fetch(`${base}/openapi.json`, { headers })).json()) as any
      for (const [path, item] of Object.entries<object>(paths))
        for (const [name, { 'x-roost-access': rule }] of Object.entries(item)) {
          const method = name.toUpperCase()
          if (['read', ...scopes].includes(rule.scope)) admitted.push(`${method} ${path}`)
          else if (rule.callers.includes('owner')) {
            const reply = await fetch(base + path.replaceAll(/\{\w+\}/g, '1'), {
              method,
              headers,
              ...(method !== 'GET' && { body }),
            })
            expect(await reply.text(), `${method} ${path}`).toContain(`needs the scope ${rule.scope ?? 'admin'}`)
          }
        }
    }
    const powerful =
      /fleet|invites|tickets|tokens|keys|console|credentials|endpoint|\/transfers|deliveries|download|upload$|urls|^(?!GET).* \/(vo|node|machines)\//
    expect(admitted.filter((route) => powerful.test(route))).toEqual([])
  })

  test('`jobs` runs jobs, but names no local files or volumes', async () => {
    const client = await clientWith('jobs')
    const job = await client.run('cat a > b', { files: { a: 'inline' } })
    await job.wait()
    expect(String(await job.read('b'))).toBe('inline')
    await client.wish('cancel', (await client.submit({ run: 'true', hold: true })).id)
    const local = `file://${machine.home}/a`
    for (const stage of [{ here: true }, { in: ['a'] }, { from: { a: local } }, { out: ['a'], to: local }])
      await expect(client.submit({ run: 'true', stage }, { directory: machine.home })).rejects.toThrow('scope admin')
    await expect(client.submit({ run: 'true', volumes: ['home'] })).rejects.toThrow('scope files')
    await expect(client.api('/jobs/..%2F..%2Fnode%2Ftokens')).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
  })

  test('`files` uses an encrypted volume without its key, and `admin` reaches the rest', async () => {
    const client = await clientWith('files')
    await client.write('vault:/by-token', Buffer.from('abc'))
    expect(await (await client.read('vault:/by-token')).text()).toBe('abc')
    await expect(client.run('true')).rejects.toThrow('scope jobs')
    expect((await (await clientWith('admin')).api('/fleet/enrollment')).ok).toBe(true)
  })
})

describe('the TypeScript client', () => {
  test('runs a chain of jobs in a folder, and brings their results back', async () => {
    const directory = join(machine.home, 'project')
    mkdirSync(directory)
    writeFileSync(join(directory, 'a'), 'abc')
    expect(await grid.find('Cores >= 1')).toMatchObject([{ name: 'here' }])
    const first = await grid.run('cat a more > b', { here: true, directory, files: { more: 'd' }, time: '1m' })
    const second = await grid.run('tr a-z A-Z < b > c', { here: true, directory, after: first, queueTimeout: '5m' })
    await second.wait()
    expect(readFileSync(join(directory, 'c'), 'utf8')).toBe('ABCD')
    expect(String(await (await grid.job(first.id.slice(0, 20))).read('b'))).toBe('abcd')
  })

  test('reads the output and files of an array', async () => {
    const job = await grid.submit({ run: 'echo $ROOST_ARRAY_INDEX | tee n', array: '1-2', labels: { set: 'a,b' } })
    expect((await Array.fromAsync(job.follow())).join('')).toMatch(/^(1\n2|2\n1)\n$/)
    expect((await job.files()).files).toMatchObject([{ element: 1 }, { element: 2 }])
    await expect(job.read('n')).rejects.toMatchObject({ code: 'ID_AMBIGUOUS' })
    await job.download(join(machine.home, 'array'), { all: true })
    expect(readFileSync(join(machine.home, 'array/2/n'), 'utf8')).toBe('2\n')
    expect((await grid.listJobs({ all: true, labels: { set: 'a,b' } })).jobs).toMatchObject([{ id: job.id }])
  })

  test("creates directories with its own umask, not the daemon's", async () => {
    const job = await grid.run('mkdir -m 777 o; echo x > o/r')
    await job.wait()
    onTestFinished(() => void process.umask(0o022))
    for (const umask of [0o077, 0o002]) {
      const to = join(machine.home, `umask-${umask}`)
      process.umask(umask)
      await job.download(to, { all: true })
      expect([to, join(to, 'o')].map((path) => statSync(path).mode & 0o777)).toEqual([0o775 & ~umask, 0o775 & ~umask])
    }
  })

  test('sends the environment that is active in its own process', async () => {
    const venv = join(machine.home, 'venv')
    mkdirSync(join(venv, 'lib/python3.12/site-packages'), { recursive: true })
    writeFileSync(join(venv, 'pyvenv.cfg'), 'version = 3.12.0\n')
    vi.stubEnv('VIRTUAL_ENV', venv).stubEnv('CONDA_PREFIX', undefined)
    onTestFinished(() => void vi.unstubAllEnvs())
    const { token } = await machine.ask('/node/tokens', { scopes: ['admin'] })
    const byToken = await connect({ url: endpoint.url, token })
    const jobs = [
      await grid.run('true', { envFrom: 'active', hold: true }),
      await byToken.submit({ run: 'true', 'env-from': { file: 'active' }, hold: true }),
    ]
    for (const job of jobs) expect((await job.cancel()).description?.envFrom?.file).toBe('venv-packages.txt')
  })

  test('connects to a port of a job, and cancels it', async () => {
    const port = await findFreePort()
    const server = `net.createServer({ allowHalfOpen: true }, (s) => s.pipe(s)).listen(${port}, '127.0.0.1')`
    const job = await grid.run([process.execPath, '-e', server], { time: '2m' })
    const tunnel = await job.tunnel(port)
    expect(await text(connectTo(tunnel.port, '127.0.0.1').end('ping'))).toBe('ping')
    tunnel.close()
    await until('the port is closed', () =>
      once(connectTo(tunnel.port, '127.0.0.1').end().resume(), 'close').then(
        () => false,
        ({ code }) => code === 'ECONNREFUSED',
      ),
    )
    await expect(job.wait({ timeoutMs: 10 })).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
    await job.signal('SIGCONT')
    await expect(job.resize(-1)).rejects.toMatchObject({ code: 'USAGE' })
    await job.cancel()
    await expect(job.wait()).rejects.toMatchObject({ code: 'UNIT_FAILED', data: { job: { state: 'cancelled' } } })
  })

  test('commits concurrent transactions without losing one', async () => {
    const { objects } = grid
    const changes = await objects.watch({ key: 'a/count' })
    const increment = (): Promise<void> =>
      objects.transact(async (change) => change.put('a/count', ((await change.get<number>('a/count')) ?? 0) + 1))
    await Promise.all(Array.from({ length: 5 }, increment))
    const failing = objects.transact(async (change) => {
      change.put('a/copy', await change.get('a/count'))
      throw new Error('given up')
    })
    await expect(failing).rejects.toThrow('given up')
    await expect(objects.put('a/count', 0, { ifVersion: 0 })).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
    expect(await Array.fromAsync(objects.list('a/'))).toMatchObject([{ key: 'a/count', value: 5 }])
    await objects.renew('a/count', 1_000)
    const seen: unknown[] = []
    for await (const entry of changes) {
      seen.push(...entry.changes.map((one) => (one.type === 'put' ? one.value : one.type)))
      if (seen.includes('expire')) break
    }
    expect(seen).toEqual([1, 2, 3, 4, 5, 'expire'])
  })

  test('keeps waiting and receiving when the daemon is killed and restarted', async () => {
    const topic = grid.topic<number>('steps/all')
    const messages = await topic.subscribe()
    await topic.publish(1, 2)
    const job = await grid.run('true', { hold: true })
    const waiting = job.wait()
    await machine.kill(daemon)
    await until('its child process has gone', () => !existsSync(join(machine.dataDir, 'api.sock')))
    daemon = await machine.up()
    await Promise.all([job.release(), topic.publish(3)])
    expect((await waiting).state).toBe('done')
    const seen: number[] = []
    for await (const { data } of messages) if (seen.push(data) === 3) break
    expect(seen).toEqual([1, 2, 3])
  })
})
