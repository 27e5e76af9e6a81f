// Starts today's daemons on the recorded grids in data/. See README.md.
import { execFileSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ENTRY } from '../support/entry.ts'
import { CONTENTS, parseOutput, type Recording } from './contents.ts'
import { canSandbox, Sandbox, TOP } from './sandbox.ts'

const DATA = join(import.meta.dirname, 'data')
const HOUR_MS = 3_600_000
const NAMES = globSync('*.json', { cwd: DATA }).map((file) => basename(file, '.json'))
const CASES = [
  ...NAMES.sort().map((name) => ({ title: `${name}, an hour later`, name, isLate: false })),
  { title: '0.4, after 60 days and with n2 starting late', name: '0.4', isLate: true },
]

/**
 * Fields that describe the moment or the program: n3 was down during the recording, a policy's schema may grow, and a
 * job's undocumented `terms` and `lineage` are missing if another node answers.
 */
const NOT_STORED = new Set([
  'unreached',
  'unanswered',
  'isComplete',
  'copies',
  'lastNumber',
  'schema',
  'terms',
  'lineage',
])
const EXPIRING = new Set(['periodEndsAtMs', 'trashBytes'])

/** A new controller also logs where it has found a waiting job's inputs. */
function isLoggedByRestart({ type, reason = '' }): boolean {
  return ['taken-over', 'queued'].includes(type) || (type === 'delayed' && reason.startsWith('its inputs are stored'))
}

/** Drops what a restart may change. */
function stored(output: unknown, isLate: boolean): object {
  return JSON.parse(JSON.stringify(output), (key, value) => {
    if (NOT_STORED.has(key) || (isLate && EXPIRING.has(key))) return undefined
    if (key === 'events') return value.filter((event) => !isLoggedByRestart(event))
    // Replicas are listed in the order of the group's configuration, which is not stable across a restart.
    if (key === 'ledger') return { ...value, replicas: value.replicas.toSorted((a, b) => a.id.localeCompare(b.id)) }
    // A new controller explains the wait in its own words.
    return ['queued', 'waiting'].includes(value?.state) ? { ...value, reason: undefined } : value
  })
}

describe.skipIf(!canSandbox()).each(CASES)('$title', ({ name, isLate }) => {
  const recording = JSON.parse(readFileSync(join(DATA, `${name}.json`), 'utf8')) as Recording
  const contents = CONTENTS.filter((content) => content.name in recording.contents && !(isLate && content.expires))
  let sandbox: Sandbox

  beforeAll(async () => {
    sandbox = new Sandbox()
    execFileSync('tar', ['-xpf', join(DATA, `${name}.tar.xz`), '--no-same-owner', '-C', sandbox.directory])
    await sandbox.start()
    sandbox.install(process.execPath, ENTRY)
    sandbox.write('upgraded', '')
    sandbox.write('run/clock', String(Date.parse(recording.stoppedAt) + (isLate ? 60 * 24 : 1) * HOUR_MS - Date.now()))
    sandbox.env['ROOST_TEST_CLOCK'] = `${TOP}/run/clock`
    sandbox.env['NODE_OPTIONS'] = `--import=${new URL('../year/moved-clock.js', import.meta.url)}`
    // n3 is behind, so n1 and n3 must agree on n1's log before n2 returns.
    if (isLate)
      await sandbox.shell(`start n1 n3; settle n1 n3; eventually 'roost fs cat plain:/tree/late | cmp - late'
        eventually 'roost fs put late locked:/meanwhile'; roost run true; start n2`)
    else await sandbox.shell('start n1 n2 n3')
    await sandbox.shell('settle n1 n2 n3')
  })
  afterAll(() => sandbox[Symbol.asyncDispose]())

  for (const content of contents.filter(({ reads }) => reads))
    test.concurrent(`keeps ${content.name}`, async (context) => {
      const expected = Object.entries(recording.contents[content.name]!)
        .map(([read, before]) => [read, content.migrate ? content.migrate(read, before) : before] as const)
        .filter(([, before]) => before !== undefined)
      for (const [read, before] of expected)
        await context.expect
          .poll(async () => stored(parseOutput(await sandbox.shell(read)), isLate), {
            message: read,
            interval: 2_000,
            timeout: 120_000,
          })
          .toMatchObject(stored(before, isLate))
    })

  test('lists only contents that the tests know', () => {
    expect(CONTENTS.map((content) => content.name)).toEqual(expect.arrayContaining(Object.keys(recording.contents)))
  })

  for (const { name: what, proceed } of contents.filter((content) => content.proceed))
    test.concurrent(`goes on with ${what}`, async (context) => {
      context.expect(await sandbox.shell(proceed![0])).toBe(proceed![1])
    })

  test('logs no uncaught error', async () => {
    expect(await sandbox.shell(`grep -h 'uncaught error' $TOP/*/.local/share/roost/daemon.log || test $? = 1`)).toBe('')
  })
})
