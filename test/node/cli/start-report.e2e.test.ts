import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine, type Outcome } from '../../support/machine.ts'

const JOB_RIGHTS = "other members' jobs run "

const [first, second] = [new Machine(), new Machine()]
let refused: Outcome
let started: Outcome
let joined: Outcome

beforeAll(async () => {
  first.configure('plugins:\n  monitor:\n    alertWebhooks: never\n')
  refused = await first.run('up', '--detach')
  first.configure('')
  mkdirSync(join(first.dataDir, 'plugins/aem'), { recursive: true })
  writeFileSync(
    join(first.dataDir, 'plugins/aem/isolation.json'),
    '{"netwrok":"none","paths":{},"ports":{},"accounts":{}}',
  )
  started = await first.run('up', '--detach', '--verbose')
  second.configure('plugins: { aem: { users: false } }')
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
  expect(started.stderr).toMatch(/plugin aem failed to start: .*isolation\.json is damaged.*\(PLUGIN_FAILED\)/)
  expect(started.status).toBe(1)
  expect((await first.ask('/status')).plugins).toMatchObject([
    { name: 'xfs', state: 'running' },
    { name: 'aem', state: 'failed' },
    { name: 'monitor', state: 'running' },
    { name: 'shared', state: 'running' },
    { name: 'fleet', state: 'running' },
  ])
})

test("an invalid value in a plugin's settings keeps the daemon from starting", () => {
  expect(refused.stderr).toMatch(/config\.yaml:3:5: plugins\.monitor\.alertWebhooks must be .*CONFIG_MALFORMED/)
  expect(refused.status).toBe(2)
  expect(started.stdout).not.toContain('already running')
})

test('the owner keeps control of a running daemon while its configuration is wrong', async () => {
  for (const text of ['plugins: { aem: { network: none } }', 'network: none']) {
    second.configure(text)
    const doctor = await second.run('doctor')
    expect(doctor.stdout).toMatch(/failed +configuration .*unknown setting "network"[^]*plugins > aem > isolation/)
    for (const words of [['status'], ['node', 'pause'], ['node', 'resume']])
      expect(await second.run(...words)).toMatchObject({ status: 0 })
  }
  second.configure('plugins: { aem: { users: false } }')
})

test('up --verbose and status say whether the machine stays up, why, and how to change that', async () => {
  const guessed = 'sometimes (guessed: it has a battery); change it with `roost node availability always`\n'
  expect(started.stdout).toContain('online   unknown (nothing shows it yet); set it with')
  expect((await second.run('status')).stdout).toContain(`online   ${guessed}`)
  expect((await second.run('node', 'availability')).stdout).toBe(guessed)
  expect((await second.json('up', '--detach')).availability).toMatchObject({
    kind: 'sometimes',
    isGuessed: true,
    reason: 'guessed: it has a battery',
    hint: expect.stringContaining('roost node availability always'),
  })
})

test("join on a laptop says how to install NetworkManager's hook", () => {
  expect(joined.stderr).toContain('can hand over its duties; run `roost service setup`')
})

test('up and join say that the daemon does not start at boot', async () => {
  for (const { stdout } of [started, joined])
    expect(stdout).toContain('\nno service starts the daemon after a reboot; ')
  expect((await second.json('up', '--detach')).boot).toMatchObject({ startsAt: 'never' })
})

test("join and doctor warn about the rights of other members' jobs", async () => {
  expect(joined.stderr).toContain(`warning: ${JOB_RIGHTS}`)
  expect((await second.run('doctor')).stdout).toMatch(new RegExp(`warning +job rights +${JOB_RIGHTS}`))
})
