import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { NodePolicy } from '../../../node/policy/node-policy.ts'
import { BOB, EVE, jobRequest, policyFixture } from './fixture.ts'

function scene(script: string, timeoutMs = 60_000) {
  const dir = mkdtempSync(join(tmpdir(), 'roost-node-policy-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const [file, program] = [join(dir, 'policy.json'), join(dir, 'my program')]
  writeFileSync(program, `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  const { grid, members } = policyFixture()
  const clock = { nowMs: 0 }
  const create = () =>
    new NodePolicy({
      file,
      members,
      timeoutMs,
      nodes: { offer: () => () => {} },
      log: { warn: () => {} },
      nowMs: () => clock.nowMs,
    })
  const policy = create()
  const ask = async (member: string, fields = {}, of = policy) =>
    of.denial({ request: jobRequest(member, fields), profileOf: grid.profileOf })
  return { file, program, clock, create, policy, ask }
}

test('the program gets the request as JSON, and equal requests share its answer for a while', async () => {
  const { policy, program, clock, ask } = scene('cat >> "$0.log"; sleep 600 &')
  await policy.change({ program })
  const requests = () =>
    readFileSync(`${program}.log`, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
  expect([...(await Promise.all([ask(BOB), ask(BOB)])), await ask(BOB)]).toEqual([undefined, undefined, undefined])
  expect(requests()).toMatchObject([
    { action: 'job.submit', member: { name: 'bob', groups: ['students'] }, resource: { type: 'Job', cores: 1 } },
  ])
  clock.nowMs += 30_000
  await ask(BOB)
  expect(requests()).toHaveLength(2)
})

test.each([
  ['echo closed today; echo more; exit 1', 'closed today (authorisation program)'],
  ['echo private >&2; exit 3', 'its authorisation program exited with status 3'],
  ['kill -9 $$', 'its authorisation program was killed by SIGKILL'],
  ['sleep 600', 'its authorisation program timed out after 0.02 s'],
])('the program `%s` denies', async (script, denial) => {
  const { policy, program, ask } = scene(script, script.startsWith('sleep') ? 20 : undefined)
  await policy.change({ program })
  expect(await ask(BOB)).toBe(denial)
})

test('a program that has disappeared denies, and so does a full queue', async () => {
  const { policy, program, ask } = scene('true')
  await policy.change({ program })
  rmSync(program)
  const denials = await Promise.all(Array.from({ length: 65 }, (_, index) => ask(BOB, { cores: index + 1 })))
  expect(denials.slice(-2)).toEqual([expect.stringContaining('ENOENT'), expect.stringContaining('overloaded')])
})

test('rules survive bad changes and a restart, and a damaged file denies everything', async () => {
  const { policy, program, file, create, ask } = scene('true')
  await policy.change({ text: 'forbid (principal == Member::"bob", action, resource);' })
  await policy.change({ program })
  await expect(
    policy.change({ text: '\nforbid (principal, action == Action::"fs.read", resource);' }),
  ).rejects.toMatchObject({ line: 2, hint: expect.stringContaining('covers job.submit') })
  await expect(policy.change({ text: '', program: file })).rejects.toThrow('not an executable file')
  const restarted = create()
  await restarted.load()
  expect([await ask(BOB, {}, restarted), await ask(EVE, {}, restarted)]).toEqual(['rule at line 1', undefined])
  writeFileSync(file, '{')
  await restarted.load()
  expect(await ask(EVE, {}, restarted)).toContain('damaged')
  await restarted.change({ text: '' })
  expect(restarted.isSet).toBe(false)
})
