// Runs a copy of the installed example plugin on three members' daemons. package.system.test.ts runs it.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connect } from 'roost-grid/client'

// These daemons do not belong to the dev grid of the other package tests.
delete process.env['ROOST_DEV_DIR']

// No node_modules is above this folder, so the plugin's imports must come from the daemon's installation.
const dir = mkdtempSync(join(tmpdir(), 'plugin-'))
cpSync('node_modules/roost-grid/examples/plugin', join(dir, 'tally'), { recursive: true })
writeFileSync(join(dir, 'broken.mjs'), 'export const plugin = {')
const machines = ['ada', 'bob', 'cyd']

function configure(name: string, plugins: object): void {
  const paths = { data: join(dir, name), user: join(dir, `${name}-user`) }
  const config = { ...paths, name, 'user-name': name, listen: ['127.0.0.1'], port: 0, availability: 'always', plugins }
  writeFileSync(join(dir, `${name}.yaml`), JSON.stringify(config))
}

async function roost(name: string, ...args: string[]): Promise<string> {
  const all = ['--config', join(dir, `${name}.yaml`), ...args]
  return (await promisify(execFile)('node_modules/.bin/roost', all)).stdout.trim()
}

async function countVoters(name: string): Promise<number> {
  const { fetch } = await connect({ dataDir: join(dir, name), userDir: join(dir, `${name}-user`) })
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' }
  const response = await fetch('http://roost/node/replicas', request)
  const { replicas } = (await response.json()) as { replicas: { id: string; voters: string[] }[] }
  return replicas.find(({ id }) => id.startsWith('tally.'))?.voters.length ?? 0
}

try {
  for (const name of machines) configure(name, { './tally': {} })
  await roost('ada', 'up', '--detach')
  for (const name of ['bob', 'cyd'])
    await roost(name, 'join', JSON.parse(await roost('ada', 'invite', '--json')).ticket)
  assert.match(await roost('ada', 'help'), /show or change a shared counter/)

  // All three ask for the group before it exists.
  const values = await Promise.all(machines.map((name) => roost(name, 'tally', 'runs', '--add', '2')))
  assert.deepEqual(values.sort(), ['2', '4', '6'])
  await assert.rejects(roost('bob', 'tally', 'runs', '--add', '-7'), /below 0 \(CONFLICT\)\nsubtract at most 6/)
  await assert.rejects(roost('bob', 'tally', 'runs', '--add', 'x'), { code: 2 })
  await assert.rejects(roost('bob', 'tally', 'x'.repeat(65)), /^roost: name: .*64.*\(USAGE\)\nsee `roost help tally`/m)

  for (const untilMs = Date.now() + 60_000; (await countVoters('bob')) < 3; await delay(200))
    assert.ok(Date.now() < untilMs, 'the group never got 3 voters')
  await roost('ada', 'down')
  assert.equal(await roost('bob', 'tally', 'runs', '--add', '1'), '7')

  configure('ada', { './tally/index.js': {}, './broken.mjs': {} })
  await assert.rejects(roost('ada', 'up', '--detach'), /failed to load \S+broken\.mjs[^]*the daemon is running/)
  assert.match(await roost('ada', 'status'), /broken\.mjs/)
  assert.deepEqual(JSON.parse(await roost('ada', 'tally', 'runs', '--json')), { name: 'runs', value: 7 })

  // In a gradual rollout, the only machine that has the state is off when the others get the plugin.
  mkdirSync(join(dir, 'late'))
  for (const file of readdirSync(join(dir, 'tally')))
    writeFileSync(join(dir, 'late', file), readFileSync(join(dir, 'tally', file), 'utf8').replaceAll('tally', 'late'))
  const enable = async (name: string): Promise<void> => {
    configure(name, { './tally': {}, './late': {} })
    await roost(name, 'down')
    await roost(name, 'up', '--detach')
  }
  await enable('ada')
  assert.equal(await roost('ada', 'late', 'runs', '--add', '7'), '7')
  await roost('ada', 'down')
  for (const name of ['bob', 'cyd']) await enable(name)
  await assert.rejects(roost('bob', 'late', 'runs', '--add', '1'), /no answer from ada.*GROUP_UNREACHABLE/)
  // Nor may they start over while that machine runs without the plugin.
  configure('ada', { './tally': {} })
  await roost('ada', 'up', '--detach')
  await assert.rejects(roost('bob', 'late', 'runs', '--add', '1'), /late is stored on ada, without its plugin/)
  await enable('ada')
  assert.equal(await roost('bob', 'late', 'runs', '--add', '1'), '8')
  console.log('passed')
} finally {
  await Promise.allSettled(machines.map((name) => roost(name, 'down')))
  rmSync(dir, { recursive: true, force: true })
}
