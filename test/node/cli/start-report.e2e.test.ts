import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { LOG_NAME } from '../../../node/data/index.ts'
import { Machine, type Outcome } from '../../support/machine.ts'

const MISSPELLED = 'ignoring unknown setting plugins.aem.leese; did you mean lease?'
const UNKNOWN =
  'ignoring unknown setting plugins.xfs.capacity; known settings: archives, disks, empty-catalogs, http, port, repair-rate, store'
const JOB_RIGHTS = "other members' jobs run "

const [first, second] = [new Machine(), new Machine()]
let started: Outcome
let joined: Outcome

beforeAll(async () => {
  first.configure('plugins: { aem: { leese: 5s, copies: many } }')
  started = await first.run('up', '--detach')
  second.configure('plugins: { aem: { users: false }, xfs: { capacity: 1GiB } }')
  const signs = (second.env['ROOST_SIGNS_DIR'] = join(second.home, 'signs'))
  for (const path of ['sys/class/power_supply/BAT0', 'run/NetworkManager'])
    mkdirSync(join(signs, path), { recursive: true })
  writeFileSync(join(signs, 'sys/class/power_supply/BAT0/type'), 'Battery\n')
  joined = await second.run('join', (await first.json('invite')).ticket)
}, 120_000)

afterAll(async () => {
  for (const machine of [first, second]) {
    await machine.run('down')
    await machine.end()
  }
})

test('up --detach fails if a plugin does not start, and leaves the other plugins running', async () => {
  expect(started.stderr).toMatch(/plugin aem failed to start: .*plugins\.aem\.copies.*\(PLUGIN_FAILED\)/)
  expect(started.status).toBe(1)
  expect((await first.ask('/status')).plugins).toMatchObject([
    { name: 'xfs', state: 'running' },
    { name: 'aem', state: 'failed' },
    { name: 'monitor', state: 'running' },
    { name: 'shared', state: 'running' },
    { name: 'fleet', state: 'running' },
  ])
})

test('up --detach, the log and doctor name an unknown plugin setting', async () => {
  expect(started.stderr).toContain(`warning: ${MISSPELLED}`)
  expect(readFileSync(join(first.dataDir, LOG_NAME), 'utf8')).toContain(MISSPELLED)
  expect((await first.run('doctor')).stdout).toContain(MISSPELLED)
})

test('join warns about unknown settings only, and succeeds', () => {
  expect(joined.stderr.match(/ignoring unknown setting.*/g)).toEqual([UNKNOWN])
  expect(joined.status).toBe(0)
})

test('up and join say whether the machine stays up, why, and how to change that', async () => {
  const guessed = 'sometimes (guessed: it has a battery); change it with `roost node availability always`\n'
  expect(started.stdout).toContain('online   unknown (nothing shows it yet); set it with')
  expect(joined.stdout).toContain(`online   ${guessed}`)
  expect((await second.run('node', 'availability')).stdout).toBe(guessed)
  expect((await second.json('up', '--detach')).availability).toMatchObject({
    kind: 'sometimes',
    isGuessed: true,
    reason: 'guessed: it has a battery',
    hint: expect.stringContaining('roost node availability always'),
  })
})

test("join on a laptop says how to install NetworkManager's hook", () => {
  expect(joined.stderr).toContain('can hand over its votes; run `roost service setup`')
})

test('up and join say that the daemon does not start at boot', async () => {
  for (const { stdout } of [started, joined])
    expect(stdout).toContain('boot     no service starts the daemon after a reboot; ')
  expect((await second.json('up', '--detach')).boot).toMatchObject({ startsAt: 'never' })
})

test("join and doctor warn about the rights of other members' jobs", async () => {
  expect(joined.stderr).toContain(`warning: ${JOB_RIGHTS}`)
  expect((await second.run('doctor')).stdout).toMatch(new RegExp(`warning +job rights +${JOB_RIGHTS}`))
})
