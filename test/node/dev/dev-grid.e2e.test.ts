import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect, createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { describeProcess } from '../../../node/client/index.ts'
import type { DevGrid } from '../../../node/dev/index.ts'
import { roost } from '../cli/command.ts'

let home: string
let dir: string
let env: Record<string, string>

const run = (args: readonly string[], more: Record<string, string> = {}) => roost(args, { env: { ...env, ...more } })
const grid = (): DevGrid => JSON.parse(readFileSync(join(dir, 'grid.json'), 'utf8')) as DevGrid

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'roost-dev-test-'))
  dir = join(home, 'dev')
  env = { HOME: home, TMPDIR: home, ROOST_CONFIG_DIR: join(home, 'config'), ROOST_DEV_DIR: dir }
  const started = await run(['dev', 'up', '-n', '3', '--members', '2', '--json'])
  expect(started).toMatchObject({ status: 0, stderr: '' })
})

afterAll(async () => {
  if (existsSync(dir)) await run(['dev', 'down'])
  rmSync(home, { recursive: true, force: true })
})

async function states(): Promise<Record<string, string>> {
  const { stdout } = await run(['nodes', '--json'])
  const { nodes } = JSON.parse(stdout) as { nodes: { name: string; state: string }[] }
  return Object.fromEntries(nodes.map((node) => [node.name, node.state]))
}

/** Waits for membership to converge. The timeout allows for a busy machine. */
async function statesBecome(wanted: Record<string, string>): Promise<void> {
  await expect.poll(states, { timeout: 45_000, interval: 250 }).toEqual(wanted)
}

describe('a dev grid', () => {
  test('consists of separate daemons that discover each other', async () => {
    await statesBecome({ 'dev-1': 'alive', 'dev-2': 'alive', 'dev-3': 'alive' })
    const { daemons } = grid()
    expect(new Set(daemons.map((daemon) => daemon.id)).size).toBe(3)
    expect(new Set(daemons.map((daemon) => daemon.process.pid)).size).toBe(3)
    for (const { address } of daemons) expect(address).toMatch(/^\/ip4\/127\.0\.0\.1\//)
  })

  test('has its own user identity and a private directory', () => {
    expect(existsSync(join(dir, 'user', 'user.key'))).toBe(true)
    expect(existsSync(join(home, 'config', 'user.key'))).toBe(false)
    expect(statSync(dir).mode & 0o077).toBe(0)
  })

  test('serves the other commands', async () => {
    expect((await run(['status'])).stdout).toContain('dev-1')
    const found = JSON.parse((await run(['find', 'Cores >= 1', '--json'])).stdout) as { nodes: unknown[] }
    expect(found.nodes).toHaveLength(3)
    expect((await run(['doctor'])).status).toBe(0)
  })

  test("isolates a job on another member's daemon, for either member", async () => {
    const seesGrid = async (node: string, ...flags: string[]) =>
      (await run([...flags, 'run', '--where', `Name == "${node}"`, '--', 'test', '-e', join(dir, 'grid.json')])).status
    const second = ['--config', join(dir, 'config-2.yaml'), '--data', join(dir, '2')]
    expect([await seesGrid('dev-2'), await seesGrid('dev-3')]).toEqual([1, 0])
    expect([await seesGrid('dev-2', ...second), await seesGrid('dev-3', ...second)]).toEqual([0, 1])
  })

  test('needs a daemon for each member', async () => {
    const refused = { status: 2, stderr: expect.stringContaining('roost dev up -n 4 --members 4') }
    expect(await run(['dev', 'up', '--members', '4'])).toMatchObject(refused)
  })

  test('is found in the default directory, with a notice', async () => {
    const uid = process.getuid!()
    const result = await run(['status'], { ROOST_DEV_DIR: '', TMPDIR: home })
    expect(result.status).toBe(5)
    mkdirSync(join(home, `roost-dev-${uid}`), { mode: 0o700 })
    writeFileSync(join(home, `roost-dev-${uid}`, 'grid.json'), JSON.stringify(grid()))
    const found = await run(['status'], { ROOST_DEV_DIR: '', TMPDIR: home })
    expect(found.stdout).toContain('dev-1')
    expect(found.stderr).toContain('dev grid')
    // `down` must not mistake it for the user's own daemon.
    expect((await run(['down'], { ROOST_DEV_DIR: '', TMPDIR: home })).stderr).toContain('roost dev down')
  })

  test('shows the machines of a job by name', async () => {
    expect((await run(['run', 'true'])).status).toBe(0)
    for (const command of ['show', 'events']) expect((await run([command, '@last'])).stdout).toMatch(/unit 0 on dev-\d/)
  })

  test('is not started twice', async () => {
    expect(await run(['dev', 'up'])).toMatchObject({ status: 7, stderr: expect.stringContaining('roost dev down') })
  })

  test('supports setting, finding and removing labels', async () => {
    expect((await run(['node', 'label', 'rack=7', 'Site=lyon'])).status).toBe(0)
    expect(JSON.parse((await run(['find', 'rack == 7', '--json'])).stdout)).toMatchObject({
      nodes: [{ name: 'dev-1' }],
    })
    expect((await run(['node', 'label', '-rack'])).status).toBe(0)
    expect(JSON.parse((await run(['find', 'rack == 7', '--json'])).stdout)).toMatchObject({ nodes: [] })
    expect((await run(['node', 'label', 'a b=1'])).stderr).toContain('ATTRIBUTE_INVALID')
  })

  test('lets a label replace a measurement only by force, and then says so', async () => {
    const doctor = async (): Promise<string> => (await run(['doctor', '--json'])).stdout
    const refused = await run(['node', 'label', 'shelf=1', 'cores=999', 'Load=0'])
    expect(refused).toMatchObject({
      status: 7,
      stderr: expect.stringMatching(/Cores \(measured: \d+\), Load \(measured live/),
    })
    expect(JSON.parse((await run(['find', 'shelf == 1', '--json'])).stdout)).toMatchObject({ nodes: [] })
    expect((await run(['node', 'label', 'Cores=999', '--force'])).stdout).toBe('Cores = 999\n')
    expect(await doctor()).toContain('a label replaces Cores')
    expect((await run(['node', 'label', '-Cores', 'Bandwidth=5'])).status).toBe(0)
    expect(await doctor()).not.toContain('a label replaces')
  })

  test('marks a killed daemon dead, and alive after a restart', async () => {
    const { process: killed, id, address } = grid().daemons[2]!
    // The daemon's end of this connection stays in TIME_WAIT, so the kernel gives its port to no other test.
    await once(
      connect(Number(address.split('/')[4]), '127.0.0.1').on('error', () => {}),
      'connect',
    )
    expect((await run(['dev', 'kill', '3'])).status).toBe(0)
    expect(describeProcess(killed.pid)?.started).not.toBe(killed.started)
    expect(await run(['dev', 'kill', '3'])).toMatchObject({
      status: 7,
      stderr: expect.stringContaining('dev restart 3'),
    })
    await statesBecome({ 'dev-1': 'alive', 'dev-2': 'alive', 'dev-3': 'dead' })
    const checked = await run(['doctor', '--grid'])
    expect(checked).toMatchObject({ status: 1, stdout: expect.stringMatching(/dev-3 +failed +daemon +down/) })
    expect((await run(['dev', 'restart', '3'])).status).toBe(0)
    expect(grid().daemons[2]).toMatchObject({ id, address })
    await statesBecome({ 'dev-1': 'alive', 'dev-2': 'alive', 'dev-3': 'alive' })
  })

  test('stays partitioned across a restart, until it is healed', async () => {
    expect(JSON.parse((await run(['dev', 'partition', '3', '--json'])).stdout)).toEqual({ sides: [[3], [1, 2]] })
    await statesBecome({ 'dev-1': 'alive', 'dev-2': 'alive', 'dev-3': 'dead' })
    expect((await run(['dev', 'restart', '3'])).status).toBe(0)
    const alone = await run(['find', 'true', '--json', '--data', join(dir, '3')])
    expect(JSON.parse(alone.stdout).nodes).toMatchObject([{ name: 'dev-3' }])
    expect(await run(['dev', 'add'])).toMatchObject({ status: 7, stderr: expect.stringContaining('--heal') })
    for (const sides of [[], ['1,2,3'], ['1', '1'], ['2', '--heal']])
      expect((await run(['dev', 'partition', ...sides])).status).toBe(2)
    expect((await run(['dev', 'partition', '--heal'])).status).toBe(0)
    await statesBecome({ 'dev-1': 'alive', 'dev-2': 'alive', 'dev-3': 'alive' })
  })

  test("checks all nodes, warns about missing copies but not about a chosen number, and keeps other owners' paths private", async () => {
    expect((await run(['fs', 'mk', 'thin', '--copies', '1'])).status).toBe(0)
    expect((await run(['fs', 'mk', 'thick', '--copies', '4', '--quorum', '1'])).status).toBe(0)
    expect((await run(['fs', 'put', import.meta.filename, 'thick:/'])).status).toBe(0)
    await run(['fs', 'health', 'thick', '--now'])
    const report = async () => (await run(['doctor', '--grid'])).stdout
    await expect.poll(report, { timeout: 45_000 }).toMatch(/volume thick +1 of 1 objects have fewer than 4 copies/)
    expect(await report()).not.toContain('volume thin')
    const { nodes } = JSON.parse((await run(['doctor', '--grid', '--json'])).stdout)
    expect(nodes).toMatchObject([{ name: 'dev-1' }, { name: 'dev-2' }, { name: 'dev-3' }])
    expect(nodes[1].checks).toContainEqual(expect.objectContaining({ name: 'disk' }))
    expect(JSON.stringify(nodes.slice(1))).not.toContain(home)
  })

  test('grows by a daemon', async () => {
    expect(JSON.parse((await run(['dev', 'add', '--json'])).stdout).daemons).toMatchObject([{ number: 4 }])
    await statesBecome({ 'dev-1': 'alive', 'dev-2': 'alive', 'dev-3': 'alive', 'dev-4': 'alive' })
  })

  test('rejects an unknown daemon number', async () => {
    expect(await run(['dev', 'kill', '9'])).toMatchObject({ status: 3, stderr: expect.stringContaining('1, 2, 3') })
    expect(await run(['dev', 'kill', 'x'])).toMatchObject({ status: 2 })
  })
})

describe("the user's own daemon", () => {
  const own = { ROOST_DEV_DIR: '', ROOST_LISTEN: '127.0.0.1', ROOST_SOFTWARE: 'sh' }
  const data = (): string => join(home, 'own')

  test('joins with a single-use ticket and leaves again', async () => {
    const ticket = (await run(['invite'])).stdout.trim()
    const joined = await run(['join', ticket, '--data', data(), '--name', 'own', '--port', '0', '--json'], own)
    expect(joined).toMatchObject({ status: 0, stderr: '' })
    expect(JSON.parse(joined.stdout)).toMatchObject({ name: 'own', grid: { name: 'dev' } })
    expect(await run(['join', ticket, '--data', data()], own)).toMatchObject({
      status: 0,
      stderr: expect.stringContaining('already in the grid dev'),
    })
    expect(await run(['join', ticket, '--data', join(home, 'third'), '--port', '0'], own)).toMatchObject({
      status: 4,
      stderr: expect.stringContaining('TICKET_USED'),
    })
    expect((await run(['leave', '--data', data()], own)).status).toBe(0)
    expect((await run(['status', '--data', data()], own)).status).toBe(5)
  })

  test('reports a data directory or port that is already in use', async () => {
    expect((await run(['up', '--detach', '--data', data(), '--port', '0', '--grid', 'mine'], own)).status).toBe(0)
    expect(await run(['up', '--detach', '--data', data(), '--port', '0', '--name', 'other'], own)).toMatchObject({
      status: 7,
      stderr: expect.stringContaining('DAEMON_RUNNING'),
    })
    const taken = createServer()
    await new Promise<void>((resolve) => taken.listen(0, '127.0.0.1', resolve))
    const port = String((taken.address() as AddressInfo).port)
    const refused = await run(['up', '--detach', '--data', join(home, 'other'), '--port', port], own)
    taken.close()
    expect(refused).toMatchObject({ status: 7, stderr: expect.stringContaining('PORT_TAKEN') })
    expect((await run(['down', '--data', data()], own)).status).toBe(0)
  })
})

test("down stops every daemon and removes only the grid's files", async () => {
  const pids = grid().daemons.map((daemon) => daemon.process)
  writeFileSync(join(dir, 'mine.txt'), 'mine')
  expect((await run(['dev', 'down'])).status).toBe(0)
  for (const { pid, started } of pids) expect(describeProcess(pid)?.started).not.toBe(started)
  expect(readFileSync(join(dir, 'mine.txt'), 'utf8')).toBe('mine')
  expect(existsSync(join(dir, '1'))).toBe(false)
  expect(await run(['dev', 'down'])).toMatchObject({ status: 5, stderr: expect.stringContaining('roost dev up') })
  expect(await run(['dev', 'up'])).toMatchObject({ status: 7, stderr: expect.stringContaining('not empty') })
})
