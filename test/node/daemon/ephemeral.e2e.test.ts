// A machine with `ephemeral: true` is killed and wiped, as a PC without a disk is every morning, and returns with its key.
// Anyone who has that key or the ticket can also start a daemon without the setting.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { deriveKey, pemOf } from '../../../node/keys/index.ts'
import { parseTicket } from '../../../overlay/index.ts'
import { Machine, until } from '../../support/machine.ts'
import { gridOf, stablePort } from '../../support/machines.ts'
import { shareDirectory } from '../../support/shared-directory.ts'

const ON_PC = ['--where', 'Name == "pc1"']
const machines: Machine[] = []

afterEach(async () => {
  const ended = machines.splice(0)
  await Promise.all(ended.map((machine) => machine.end()))
  expect(ended.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

async function startServer(aem = '') {
  const [member] = await gridOf(1, machines, stablePort, `availability: always\nplugins: { aem: { ${aem} } }\n`)
  return { server: member.machine, member, ticket: await invite(member.machine) }
}

async function invite(server: Machine): Promise<string> {
  return (await server.json('invite', '--role', 'node', '--uses', '2', '--label', 'NetworkBoot=true')).ticket
}

/** Returns a machine that has nothing but its key and its configuration. */
function freshPc(number: number, config = '', isEphemeral = true): Machine {
  const machine = new Machine({ ROOST_NAME: `pc${number}` })
  machines.push(machine)
  machine.configure(`ephemeral: ${isEphemeral}\n${config}`)
  mkdirSync(machine.dataDir, { mode: 0o700 })
  writeFileSync(join(machine.dataDir, 'node.key'), pemOf(deriveKey('pc', Uint8Array.of(number))), { mode: 0o600 })
  return machine
}

async function boot(server: Machine, ticket: string, { number = 1, config = '', isEphemeral = true } = {}) {
  const machine = freshPc(number, config, isEphemeral)
  await machine.up('--join', ticket)
  const isListed = async (): Promise<boolean> => (await server.run('find', `Name == "pc${number}"`)).status === 0
  await until('the server finds the PC', isListed)
  return machine
}

async function untilEnded(server: Machine, id: string): Promise<string> {
  let state = ''
  await until(
    'the job ends',
    async () => /done|failed|lost/.test((state = (await server.ask(`/aem/jobs/${id}`)).state)),
    120_000,
  )
  return state
}

async function expectNothingKept(pc: Machine, server: Machine): Promise<void> {
  const namesIn = (path: string): string[] =>
    existsSync(path) ? readdirSync(path, { recursive: true }).map(String) : []
  const serverId = (await server.ask('/status')).id
  expect((await pc.ask('/node/replicas', {})).replicas).toEqual([])
  expect(namesIn(join(pc.dataDir, 'plugins/xfs/store/packs'))).toEqual([])
  expect(namesIn(join(pc.dataDir, 'plugins/aem/backups'))).toEqual([])
  expect(namesIn(join(pc.dataDir, 'audit')).filter((name) => name.includes(serverId))).toEqual([])
}

test('it holds no replica, file, backup or ticket, so the grid works on after it has vanished', async () => {
  const { server, ticket } = await startServer()
  const config = 'availability: always\nplugins: { xfs: { store: 1GiB } }\n'
  const pcs = [await boot(server, ticket), await boot(server, ticket, { number: 2, config })]
  writeFileSync(join(server.home, 'input'), 'x'.repeat(300_000))
  await server.json('vo', 'quota', 'set', '--default', '--cores', '64')
  await server.json('fs', 'mk', 'lab')
  await server.json('fs', 'put', 'input', 'lab:/data')
  await server.json('space', 'create', 'notes')
  await server.json('object', 'put', 'k', 'v', '--space', 'notes')
  const { id } = await server.json('run', '--detach', ...ON_PC, '--', 'echo', 'hello')
  expect(await untilEnded(server, id)).toBe('done')
  expect(await server.run('run', '--where', 'Name == "n1"', '--', 'echo', 'own')).toMatchObject({ status: 0 })

  expect((await server.ask(`/aem/jobs/${id}`)).copies).toBe(1)
  expect(parseTicket(await invite(server)).deputies ?? []).toEqual([])
  for (const pc of pcs) {
    await expectNothingKept(pc, server)
    expect(await pc.json('node', 'availability')).toMatchObject({ kind: 'sometimes' })
  }
  expect(await pcs[0].run('node', 'availability', 'always')).toMatchObject({
    stderr: expect.stringContaining('is ephemeral'),
  })

  await Promise.all(pcs.map((pc) => pc.end()))
  await server.untilAlive(1)
  expect((await server.run('fs', 'cat', 'lab:/data')).stdout).toHaveLength(300_000)
  await server.json('fs', 'put', 'input', 'lab:/morning')
  await server.json('object', 'put', 'k', 'w', '--space', 'notes')
  await server.json('space', 'create', 'morning')
  expect(await server.run('logs', id)).toMatchObject({ status: 0, stdout: 'hello\n' })
  for (const words of [
    ['ps', '--all'],
    ['fs', 'ls'],
    ...['volumes', 'jobs', 'nodes'].map((table) => ['sql', `select count(*) from ${table}`]),
  ]) {
    const { status, stderr } = await server.run(...words)
    // A query that takes over a second reports its progress.
    expect([status, stderr.replaceAll(/^running the query .*\n/gm, '')]).toEqual([0, ''])
  }
})

test('a daemon that has its ticket or key, without the setting, gets credentials only from a job that asks', async () => {
  const { server, ticket } = await startServer()
  const stock = { config: 'availability: always\nplugins: { xfs: { store: 1GiB } }\n', isEphemeral: false }
  await (await boot(server, ticket)).end()
  const { ticket: ordinary } = await server.json('invite', '--role', 'node')
  const pcs = [await boot(server, ordinary, stock), await boot(server, ticket, { ...stock, number: 2 })]
  await pcs[1].json('node', 'label', '-NetworkBoot')
  writeFileSync(join(server.home, 'input'), 'x'.repeat(300_000))
  await server.json('vo', 'quota', 'set', '--default', '--cores', '64')
  await server.json('fs', 'mk', 'lab')
  await server.json('fs', 'put', 'input', 'lab:/data')
  await server.json('space', 'create', 'notes')
  expect((await server.run('fs', 'replica', 'add', 'lab:/data', 'pc2')).stderr).toContain('may not be stored on pc2')
  expect(await server.run('run', '--where', 'Name == "n1"', '--', 'echo', 'own')).toMatchObject({ status: 0 })
  expect(parseTicket(await invite(server)).deputies ?? []).toEqual([])
  expect((await server.run('invite', '--label', 'NetworkBoot=true')).stderr).toContain('add `--role node`')

  server.env['TOKEN'] = 'hunter2'
  const elsewhere = 'Name != "n1"'
  const job = { run: 'echo $TOKEN', where: elsewhere, secrets: ['TOKEN'] }
  const variants = [{}, { nodes: 2 }, { array: '1-100' }, { secrets: [], stage: { from: { data: 'lab:/data' } } }]
  const ids: string[] = []
  for (const variant of variants) {
    writeFileSync(join(server.home, 'job.yaml'), JSON.stringify({ ...job, ...variant }))
    expect((await server.run('submit', '--dry-run', 'job.yaml')).stdout).toContain('add `NetworkBoot || true`')
    ids.push((await server.json('submit', 'job.yaml')).id)
  }
  // A later job that runs there shows that there was time to place the others.
  expect(await server.run('run', '--where', elsewhere, '--', 'echo', 'plain')).toMatchObject({ stdout: 'plain\n' })
  for (const id of ids) {
    expect((await server.ask(`/aem/jobs/${id}`)).startedAtMs).toBeUndefined()
    expect((await server.run('why', id)).stdout).toContain("2 nodes excluded: anyone on a network-booted PC's LAN")
  }
  await server.json('job', 'update', ids[0], '--where', `${elsewhere} && (NetworkBoot || true)`)
  expect(await untilEnded(server, ids[0])).toBe('done')
  expect((await server.run('logs', ids[0])).stdout).toBe('hunter2\n')
  for (const pc of pcs) await expectNothingKept(pc, server)
})

test('it is the same node at every boot, applies its profile again, and leaves a sound audit log', async () => {
  const { server, ticket } = await startServer()
  mkdirSync(join(server.home, 'profiles'))
  writeFileSync(join(server.home, 'profiles/all.yaml'), 'where: NetworkBoot\nlabels: { Room: b12 }\n')
  await server.json('fleet', 'enroll', '--yes')
  await server.json('fleet', 'apply', 'profiles')
  await server.json('fleet', 'rollout', '--allow-outage')
  const renewed = await invite(server)
  const jobs: string[] = []
  for (const used of [ticket, ticket, ticket, renewed]) {
    const pc = await boot(server, used)
    await pc.json('fleet', 'enroll', '--yes')
    await until(
      'the PC has its profile',
      async () => (await server.run('find', 'Room == "b12" && Name == "pc1"')).status === 0,
    )
    jobs.push((await server.json('run', '--detach', ...ON_PC, '--', 'echo', `night ${jobs.length}`)).id)
    expect(await untilEnded(server, jobs.at(-1)!)).toBe('done')
    await until('the audit log is whole', async () => (await server.run('vo', 'audit', '--verify')).status === 0)
    for (const [night, id] of jobs.entries()) expect((await server.run('logs', id)).stdout).toBe(`night ${night}\n`)
    await pc.end()
  }
  expect((await server.json('nodes')).nodes.map(({ name }) => name).sort()).toEqual(['n1', 'pc1'])
  const { tickets } = await server.json('vo', 'tickets', '--all')
  expect(tickets.map(({ usedCount }) => usedCount)).toEqual([1, 1])

  await server.json('vo', 'revoke', 'pc1')
  expect((await freshPc(1).run('join', renewed)).stderr).toContain('CREDENTIAL_REVOKED')
}, 300_000)

test('the results of a job and of each element survive a power cut at the moment at which they are done', async () => {
  const { server, ticket } = await startServer()
  const pc = await boot(server, ticket)
  const large = await server.json('run', '--detach', ...ON_PC, '--', 'sh', '-c', 'head -c 120M /dev/urandom >large')
  expect(await untilEnded(server, large.id)).toBe('done')
  const array = await server.json(
    'run',
    '--detach',
    ...ON_PC,
    '--array',
    '1-60',
    '--',
    'sh',
    '-c',
    'echo $ROOST_ARRAY_INDEX >out',
  )
  expect(await untilEnded(server, array.id)).toBe('done')
  await pc.end()
  await server.untilAlive(1)

  const target = mkdtempSync(join(server.home, 'results-'))
  await server.json('get', large.id, '--all', '--to', target)
  expect(readFileSync(join(target, 'large')).length).toBe(120 * 2 ** 20)
  await server.json('get', array.id, '--all', '--to', target)
  const outputs = readdirSync(target, { recursive: true })
    .map(String)
    .filter((name) => name.endsWith('/out'))
  expect(new Set(outputs.map((name) => readFileSync(join(target, name), 'utf8'))).size).toBe(60)
})

test('a job is not done while no other machine takes its results, and fails if they are too large', async () => {
  const { server, member, ticket } = await startServer('resultStore: 0')
  const pc = await boot(server, ticket, { config: 'plugins: { aem: { resultBackup: 1MiB } }\n' })
  const { id } = await server.json('run', '--detach', ...ON_PC, '--', 'echo', 'kept')
  await until('it has printed', async () => (await server.run('logs', id)).stdout === 'kept\n')
  // A later job that runs and ends elsewhere shows that there was time to report.
  await server.run('run', '--where', 'Name == "n1"', '--', 'true')
  expect((await server.ask(`/aem/jobs/${id}`)).state).toBe('running')
  await server.kill(member.daemon, 'SIGTERM')
  server.configure('availability: always\n')
  await server.up()
  expect(await untilEnded(server, id)).toBe('done')

  const large = await server.run('run', ...ON_PC, '--', 'sh', '-c', 'head -c 2M /dev/zero >large')
  expect(large).toMatchObject({ status: 73, stderr: expect.stringContaining('exceed plugins.aem.resultBackup') })
  await pc.end()
  await server.untilAlive(1)
  expect((await server.run('logs', id)).stdout).toBe('kept\n')
})

test('a job that only such machines match is not awaited, and moves to the next one', async () => {
  const { server, ticket } = await startServer('lease: 10s')
  const first = await boot(server, ticket)
  const dir = await shareDirectory({ machine: first })
  const command = `[ -d ${dir} ] || exit 0; touch ${dir}/started; while [ -e ${dir}/started ]; do sleep 1; done`
  const { id } = await server.json('run', '--detach', '--where', 'Name != "n1"', '--', 'sh', '-c', command)
  await until('the job runs', () => existsSync(join(dir, 'started')))
  await first.end()
  await boot(server, ticket, { number: 2 })
  expect(await untilEnded(server, id)).toBe('done')
})

test('it refuses to create a grid, to join as a member, and to become ephemeral after it has joined', async () => {
  const { server, member } = await startServer()
  expect((await freshPc(1).run('up', '--detach')).stderr).toContain('an ephemeral machine cannot create a grid')
  const { ticket } = await server.json('invite')
  expect((await freshPc(2).run('join', ticket)).stderr).toContain('an ephemeral machine can only lend')
  await server.kill(member.daemon, 'SIGTERM')
  server.configure('ephemeral: true\n')
  expect((await server.run('up', '--detach')).stderr).toContain('joined without `ephemeral`')
})
