import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { KnownNodes, OwnAvailability } from '../../../../node/daemon/presence/index.ts'
import { availabilityAttributes } from '../../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../../../overlay/descriptor/manual-env.ts'

const [self, desk, server] = peerIds(3) as [string, string, string]

function setUp() {
  const directory = mkdtempSync(join(tmpdir(), 'roost-test-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const runtime = { self, nowMs: 0, wallMs: 1e12, crypto: new ManualEnv(self).crypto }
  const pass = (hours: number): void => {
    runtime.nowMs += hours * 3_600_000
    runtime.wallMs += hours * 3_600_000
  }
  return { path: join(directory, 'state.json'), runtime, log: { warn: () => {} }, isInGrid: () => true, pass }
}

test('a night counts whether the daemon was stopped or frozen, and a restart does not', async () => {
  const parts = setUp()
  const running = new OwnAvailability(parts)
  await running.tick()
  parts.pass(0.1)
  expect(new OwnAvailability(parts).report().kind).toBe('unknown')
  parts.pass(10)
  expect(new OwnAvailability(parts).report().kind).toBe('sometimes')
  await running.tick()
  expect(running.report().kind).toBe('sometimes')
  writeFileSync(parts.path, '{')
  expect(new OwnAvailability(parts).report().kind).toBe('unknown')
})

test.each([OwnAvailability, KnownNodes])('a failed save is reported until a retry succeeds (%#)', async (State) => {
  const parts = setUp()
  const state = new State(parts)
  mkdirSync(join(parts.path, 'obstacle'), { recursive: true })
  await state.save()
  await expect(state.retrySave()).rejects.toThrow(parts.path)
  rmSync(parts.path, { recursive: true })
  await state.retrySave()
  expect(statSync(parts.path).isFile()).toBe(true)
})

test('a stored `unknown` gets a guess, which survives a restart and ends with a suspend', async () => {
  const parts = setUp()
  await new OwnAvailability(parts).save()
  const first = new OwnAvailability(parts)
  first.guess({ chassis: 'server' })
  await first.save()
  parts.pass(6)
  const second = new OwnAvailability(parts)
  second.guess({})
  expect(second.report()).toMatchObject({ kind: 'always', isGuessed: true, reason: 'guessed: it is a server' })
  second.noteSuspend()
  expect(second.attributes()).toEqual({ RoostAvailability: 'sometimes 40% learned guessed' })
  await second.save()
  const third = new OwnAvailability(parts)
  third.guess({ chassis: 'server' })
  expect(third.report()).toMatchObject({ kind: 'sometimes', reason: 'guessed: it has been suspended' })
  await third.choose('always')
  expect(third.attributes()).toEqual({ RoostAvailability: 'always 100% stated' })
})

test("the owner's command lasts until the configured value changes", async () => {
  const parts = setUp()
  await new OwnAvailability(parts, 'always').choose('auto')
  expect(new OwnAvailability(parts, 'always').report().setting).toBe('auto')
  expect(new OwnAvailability(parts, 'sometimes').report().setting).toBe('sometimes')
})

test('a desktop is remembered over a weekend and a restart, but timeouts start afresh', async () => {
  const parts = setUp()
  const before = new KnownNodes(parts)
  for (const [id, kind] of [
    [desk, 'sometimes'],
    [server, 'always'],
  ] as const) {
    const attributes = { Gpus: 1, ...availabilityAttributes({ kind, share: 1, isStated: true }) }
    before.note({ id, name: kind, state: 'dead', sinceMs: 0, attributes, addresses: [], sequence: 1 })
  }
  parts.pass(63)
  await before.tick()
  const after = new KnownNodes(parts)
  expect(after.list()).toMatchObject([
    { id: desk, lastSeenAtMs: 1e12, sinceMs: parts.runtime.nowMs, attributes: { Gpus: 1 } },
  ])
  expect(after.get(server)).toBeUndefined()
  parts.pass(1)
  expect(after.get(server)?.state).toBe('dead')
  parts.pass(24 * 365)
  expect(after.list().map(({ id }) => id)).toEqual([desk, server])
  expect(new KnownNodes({ ...parts, isInGrid: () => false }).list()).toEqual([])
})
