import { utimesSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { folderWith } from './aem/data/folders/fixture.ts'
import { treeOf } from './aem/data/results/tree.ts'
import { connect, type RoostClient } from '../client.ts'
import { Machine } from './support/machine.ts'

/** Tests the client library against a real daemon. */

let machine: Machine
let client: RoostClient
beforeAll(async () => {
  machine = new Machine({ ROOST_NAME: 'here' })
  await machine.up()
  client = await connect({ dataDir: machine.dataDir, userDir: machine.userDir })
})
afterAll(() => machine.end())

test('calls core routes with types', async () => {
  const { nodes } = await (await client.core.nodes.$get()).json()
  expect(nodes.map((node) => node.name)).toEqual(['here'])
  const found = await (await client.core.find.$post({ json: { where: 'Cores >= 1' } })).json()
  expect(found.nodes).toHaveLength(1)
})

test('streams matching nodes, then a summary', async () => {
  const events: string[] = []
  for await (const line of client.find({ where: 'Cores >= 1' }))
    events.push(line.type === 'node' ? line.name : line.explanation.reason)
  expect(events).toEqual(['here', 'nobody-left'])
})

test('publishes and finds applications', async () => {
  const { applications } = client.core
  await applications.$post({ json: { name: 'web', endpoints: ['tcp://127.0.0.1:80'], attributes: { version: 2 } } })
  const found = await (await applications[':name'].$get({ param: { name: 'web' }, query: {} })).json()
  expect(found.applications).toMatchObject([{ name: 'web', attributes: { version: 2 } }])
  const some = await (await applications.find.$post({ json: { where: 'version > 2' } })).json()
  expect(some).toEqual({ applications: [], isComplete: true })
})

test('drains and undrains a node', async () => {
  const { maintenance, find } = client.core
  const isFound = async (): Promise<boolean> =>
    (await (await find.$post({ json: { where: 'Production' } })).json()).nodes.length === 1
  const { windows } = await (await maintenance.$post({ json: { forMs: 3_600_000, reason: 'new disks' } })).json()
  expect(windows).toMatchObject([{ reason: 'new disks' }])
  expect(await isFound()).toBe(false)
  expect(await (await maintenance.$delete()).json()).toEqual({ windows: [] })
  expect(await isFound()).toBe(true)
})

test('calls plugin routes with types', async () => {
  const { jobs } = await (await client.jobs.jobs.$get({ query: {} })).json()
  expect(jobs).toEqual([])
  const { nodes } = await (await client.jobs.top.$get()).json()
  expect(nodes).toMatchObject([{ name: 'here', units: [] }])
  const since = String(Date.now() - 3_600_000)
  expect((await (await client.jobs.usage.$get({ query: { by: 'day', fromMs: since } })).json()).totals).toEqual([])
})

test('creates, modifies and cancels a reservation', async () => {
  const from = `${new Date(Date.now() + 3_600_000).toISOString().slice(0, 16)}Z`
  const { id } = await client.submit({ reserve: { from, for: '1h' } })
  const fetchJob = async () => (await client.jobs.jobs[':id'].$get({ param: { id }, header: {} })).json()
  await vi.waitFor(async () => expect((await fetchJob()).state).toBe('running'), 60_000)
  const fromMs = Date.parse(from)
  const reserved = { fromMs, untilMs: fromMs + 7_200_000 }
  expect(await client.wish('modify', id, { reserved })).toMatchObject({ reserved })
  await client.wish('cancel', id)
  await vi.waitFor(async () => expect((await fetchJob()).state).toBe('cancelled'), 60_000)
})

test('creates a volume, writes and reads files, and takes a snapshot', async () => {
  const { volumes } = client.files
  const param = { volume: 'home' }
  const bytes = (text: string) => new TextEncoder().encode(text)
  await volumes.$post({ json: { name: 'home' } })
  const { version } = await client.write('home:/a', bytes('one '), { ifVersion: 0 })
  await expect(client.write('home:/a', bytes('again'), { ifVersion: 0 })).rejects.toMatchObject({ code: 'EEXIST' })
  await volumes[':volume'].snapshots.$post({ param, json: { name: 'monday' } })
  await client.append('home:/a', ReadableStream.from([bytes('two '), bytes('three')]))
  expect(await (await client.read('home:/a', { from: 4, until: 7 })).text()).toBe('two')
  expect(await (await client.read('home:/.snap/monday/a')).text()).toBe('one ')
  const locks = await (await volumes[':volume'].locks.$get({ param, query: { path: '/a' } })).json()
  expect(locks).toEqual({ locks: [] })

  const ask = (path: string, tag: string, init = {}) =>
    client.fetch(`http://roost/xfs/files/home/${path}`, { ...init, headers: { 'if-match': tag } })
  await expect(ask('a', `"${version}"`)).rejects.toMatchObject({ code: 'ESTALE' })
  await expect(ask('b', '*', { method: 'PUT', body: 'b' })).rejects.toMatchObject({ code: 'ESTALE' })
  await ask('a', '*', { method: 'PUT', body: 'new' })
  expect(await (await ask('a', '*')).text()).toBe('new')
})

test.each([
  ['listed', { volumes: ['listed'] }],
  ['unlisted', {}],
])('submit sends the key of an encrypted volume that is %s in its options', async (volume, options) => {
  await machine.json('fs', 'mk', volume, '--encrypted')
  await client.write(`${volume}:/in`, new TextEncoder().encode('secret'))
  const stage = { from: { in: `${volume}:/in` }, out: ['out'], to: `${volume}:/result` }
  const { id } = await client.submit({ run: 'tr a-z A-Z < in > out', stage }, options)
  expect(await machine.run('wait', id)).toMatchObject({ status: 0 })
  expect(await (await client.read(`${volume}:/result/out`)).text()).toBe('SECRET')
})

test('a job gets the ignored results of earlier ones, unless it is fresh', async () => {
  vi.stubEnv('XDG_STATE_HOME', `${machine.home}/.local/state`)
  onTestFinished(() => void vi.unstubAllEnvs())
  const [directory, run] = [folderWith({ '.gitignore': 'log' }), 'printf x >>log']
  const logs: unknown[] = []
  for (const fresh of [false, true])
    for (const start of [
      () => client.run(run, { here: true, directory, fresh }),
      () => client.submit({ run, stage: { here: true } }, { directory, fresh }),
    ]) {
      const job = await start()
      await job.wait()
      await job.download()
      logs.push(treeOf(directory)['log'])
    }
  expect(logs).toEqual(['x', 'xx', 'x', 'x'])
})

test('a handle that did not submit a job warns of its results, and fetches them on request', async () => {
  const directory = folderWith({ input: 'a' })
  const job = await client.job((await client.run('cp input copy', { here: true, directory })).id)
  await job.wait()
  expect([treeOf(directory)['copy'], job.warnings]).toEqual([undefined, [expect.stringContaining('not fetched')]])
  await job.download()
  expect(treeOf(directory)['copy']).toBe('a')
})

test('fetches what is unfetched, compares runs, and traces a file', async () => {
  const directory = folderWith({ input: 'a\n' })
  const first = await client.run('cp input copy', { here: true, directory, env: { SEED: '1' } })
  await first.wait({ download: false })
  const unfetchedIds = async (): Promise<string[]> => (await client.unfetched()).map(({ id }) => id)
  expect(await unfetchedIds()).toContain(first.id)
  await first.download()
  expect(await unfetchedIds()).not.toContain(first.id)
  expect((await client.listJobs({ all: true, runs: true })).jobs[0]?.run?.command).toBe('cp input copy')
  expect((await client.job('@last')).id).toBe(first.id)
  writeFileSync(`${directory}/input`, 'b\n')
  const changed = { name: 'input', change: 'changed' }
  expect(await client.origin(`${directory}/copy`)).toMatchObject({
    job: first.id,
    isCurrent: false,
    changedInputs: [changed],
  })
  expect((await first.diff()).inputs).toMatchObject([changed])
  const second = await client.run('cp input copy', { here: true, directory, env: { SEED: '2' } })
  await second.download(undefined, { wait: true })
  expect(treeOf(directory)['copy']).toBe('b\n')
  expect(await first.diff({ other: second, patch: true })).toMatchObject({
    variables: [{ name: 'SEED', from: '1', to: '2' }],
    results: [{ name: 'copy', patch: expect.stringContaining('+b') }],
  })
})

test("a sweep matches the results of the job before it, and puts each item's results in a directory", async () => {
  const directory = folderWith({ input: 'a' })
  const after = await client.run('touch x.part y.part', { here: true, directory })
  const sweep = { directory, after, each: '*.part' }
  await (await client.run('echo {} >log', { ...sweep, results: 'out' })).wait()
  expect(treeOf(directory)).toMatchObject({ 'out/x/log': 'x.part\n', 'out/y/log': 'y.part\n' })
  await expect(client.run('echo {}', { ...sweep, results: '../out' })).rejects.toMatchObject({ code: 'USAGE' })
})

test('a wait fails if the job before a sweep has outdated its items', async () => {
  const directory = folderWith({ 'x.part': '' })
  const after = await client.run('touch y.part', { here: true, directory, hold: true })
  const sweep = await client.run('echo {}', { directory, after, each: '*.part' })
  await after.release()
  await expect(sweep.wait({ download: false })).rejects.toMatchObject({
    code: 'CONFLICT',
    message: expect.stringContaining('created 1 file (y.part)'),
  })
})

test('reads the upgrade offer', async () => {
  expect(await client.upgradeOffer()).toMatchObject({ state: 'none', running: { version: expect.any(String) } })
})

test('refuses a number that JavaScript has rounded', async () => {
  const fields = { labels: { seed: Number(1799084839339285351n) } }
  for (const start of [() => client.run('true', fields), () => client.submit({ run: 'true', env: fields.labels })])
    await expect(start()).rejects.toMatchObject({ code: 'JOB_MALFORMED', hint: 'pass the value as a string' })
  const job = await client.submit({ run: 'test "$A $B" = "6.02e+23 7"', env: { A: 6.02e23, B: 7 } })
  expect(await job.wait()).toMatchObject({ state: 'done' })
})

test('a key matches after a touch and after its results were fetched, but not after an edit', async () => {
  vi.stubEnv('XDG_STATE_HOME', `${machine.home}/.local/state`)
  onTestFinished(() => void vi.unstubAllEnvs())
  const directory = folderWith({ input: 'a', '.gitignore': 'log' })
  const start = () => client.run('mkdir out; cp input out/copy; date >log', { here: true, directory, key: 'folder' })
  const job = await start()
  utimesSync(`${directory}/input`, 1, 1)
  expect((await start()).id).toBe(job.id)
  await job.wait()
  await job.download()
  expect(treeOf(directory)['out/copy']).toBe('a')
  expect((await start()).id).toBe(job.id)
  writeFileSync(`${directory}/input`, 'b')
  await expect(start()).rejects.toMatchObject({ code: 'CONFLICT', hint: expect.stringContaining(`wait ${job.id}`) })
})

test('many requests at once print no warning', async () => {
  const warnings: Error[] = []
  const listener = (warning: Error): void => void warnings.push(warning)
  process.on('warning', listener)
  onTestFinished(() => void process.off('warning', listener))
  await Promise.all(Array.from({ length: 30 }, (_, n) => client.objects.transact(async (one) => one.put(`n${n}`, n))))
  expect(warnings).toEqual([])
})

test('throws errors that have a code', async () => {
  await expect(client.core.nodes[':id'].$get({ param: { id: 'nobody' } })).rejects.toMatchObject({
    code: 'NODE_NOT_FOUND',
  })
})

test("signs requests with the user's key", async () => {
  const signed = await client.sign('vo.invite', { ttlMs: 60_000 })
  expect(signed.statement.action).toBe('vo.invite')
})
