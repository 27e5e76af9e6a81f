import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { policyRequest, type FileAction, type PolicyResource } from '../../../xfs/protocol/catalog/vo-policy.ts'
import { ADA, BOB, EVE, idOf, jobRequest, policyFixture } from './fixture.ts'

const HOME: PolicyResource = {
  id: 'home-000000000000',
  owner: 'ada',
  copiesCount: 3,
  quorumCount: 2,
  quotaBytes: 2 ** 30,
}

test('the example policy denies exactly what it describes, with its reasons', async () => {
  const { grid } = policyFixture()
  await grid.set(readFileSync(join(import.meta.dirname, '../../../examples/policy.cedar'), 'utf8'))
  const denialReason = (member: string, action: FileAction, volume: Partial<PolicyResource> = {}): string | undefined =>
    grid.denial(policyRequest(member, action, { ...HOME, ...volume }))
  expect(denialReason('bob', 'fs.write')).toBeUndefined()
  expect(denialReason('bob', 'fs.write', { quotaBytes: 2 ** 40 })).toContain('100 GiB at most')
  expect(denialReason('bob', 'fs.configure', { quotaBytes: 0 })).toContain('100 GiB at most')
  expect(denialReason('bob', 'fs.remove', { quotaBytes: 0 })).toBeUndefined()
  const patients = { id: 'patients-1-000000000000' }
  expect(denialReason('ada', 'fs.make', patients)).toContain('encrypted')
  expect(denialReason('ada', 'fs.make', { ...patients, keyId: new Uint8Array(8) })).toBeUndefined()
  expect(denialReason('ada', 'fs.remove', { id: 'archive-000000000000' })).toBeUndefined()
  expect(denialReason('bob', 'fs.remove', { id: 'archive-000000000000' })).toContain('owner')
})

test('a rule that fails to evaluate denies the request', () => {
  const { grid } = policyFixture(
    'forbid (principal, action, resource) when { resource.quotaBytes * 9000000000000 < 0 };',
  )
  expect(grid.denial(policyRequest('ada', 'fs.read', HOME))).toContain('a rule failed')
})

test.each([
  ['a syntax error', '// é\nforbid (principal, action resource);', { line: 2, column: 27 }],
  ['a permit', '\n\npermit (principal, action, resource);', { line: 3, hint: expect.stringContaining('unless') }],
  ['an unknown action', 'forbid (principal, action == Action::"fs.wirte", resource);', { line: 1, column: 30 }],
  [
    'an unknown attribute',
    'forbid (principal, action, resource) when { resource.copys < 2 };',
    { hint: expect.stringContaining('copies') },
  ],
  ['an unknown role', '\nforbid (principal in Role::"admins", action, resource);', { line: 2 }],
  [
    'an attribute of a member',
    'forbid (principal, action, resource) when { principal.role == "admin" };',
    { hint: expect.stringContaining('Role::') },
  ],
  ['a template', 'forbid (principal == ?principal, action, resource);', {}],
  ['excessive nesting', `forbid (principal, action, resource) when { ${'('.repeat(999)}true${')'.repeat(999)} };`, {}],
])('%s is rejected, and the old policy stays in force', async (_name, text, where) => {
  const { grid } = policyFixture('forbid (principal, action, resource);')
  await expect(grid.set(text)).rejects.toMatchObject({ code: 'POLICY_INVALID', ...where })
  expect(grid.denial(policyRequest('ada', 'fs.read', HOME))).toBe(
    'the grid policy forbids fs.read on volume home: rule at line 1',
  )
})

describe('a policy that release 0.1 stored', () => {
  test.each([
    'forbid (principal, action, resource);',
    'forbid (principal, action, resource) when { resource.copies < 4 };',
    `forbid (principal == Member::"${BOB}", action, resource) unless { action == Action::"fs.read" };`,
  ])('%s covers only files, stored or set again', async (text) => {
    const { grid } = policyFixture(text)
    const decisions = () => [grid.denial(policyRequest(BOB, 'fs.write', HOME)), grid.denial(jobRequest(BOB))]
    expect(decisions()).toEqual([expect.any(String), undefined])
    expect(await grid.set(text, { force: true })).toEqual([
      expect.stringContaining('line 1: this rule covers only files'),
    ])
    expect(decisions()).toEqual([expect.any(String), undefined])
  })

  test('a name in a stored policy still matches no one', () => {
    const { grid } = policyFixture('forbid (principal == Member::"bob", action, resource);')
    expect(grid.denial(policyRequest(BOB, 'fs.read', HOME))).toBeUndefined()
  })

  test('is replaced by one whose rules about files use roles and groups', async () => {
    const { grid } = policyFixture('forbid (principal, action, resource);')
    await grid.set(`
      forbid (principal, action == Action::"job.submit", resource) when { resource.cores > 1 };
      forbid (principal is Member in Group::"students", action == Action::"fs.make", resource);
      forbid (principal, action == Action::"fs.write", resource) unless { principal in Role::"admin" || principal in [Group::"ml", Group::"none"] };
      forbid (principal in Role::"member", action == Action::"fs.remove", resource) when { resource.owner is Member in Role::"admin" };
      forbid (principal, action == Action::"fs.configure", resource) when { principal in (if resource.encrypted then Group::"ml" else Group::"students") };
      forbid (principal == Member::"eve", action == Action::"fs.read", resource);`)
    const denied = (policy: typeof grid): string[] =>
      [ADA, BOB, EVE, idOf('new')].map((member) =>
        (['make', 'write', 'remove', 'configure', 'read'] as const)
          .filter((action) => policy.denial(policyRequest(member, `fs.${action}`, { ...HOME, owner: ADA })))
          .join(),
      )
    expect(denied(grid)).toEqual(['', 'make,write,remove,configure', 'remove,read', 'write,remove'])
  })
})

test('a name keeps meaning the member who had it when the policy was set', async () => {
  const { grid, people } = policyFixture()
  const text =
    '// Member::"x";\n@reason("a; b") forbid (principal, action, resource)\nunless { principal in [Member::"bob", Member::"evee"] || principal in Group::"student" };'
  expect(await grid.set(text, { force: true })).toEqual([
    expect.stringContaining('line 3: unknown member "evee" (did you mean "eve"?)'),
    expect.stringContaining('line 3: unknown group "student" (did you mean "students"?)'),
  ])
  for (const name of ['bob', 'evee']) {
    people.push({ id: idOf(`${name}2`), name, role: 'member', groups: [] })
    expect(grid.denial(jobRequest(idOf(`${name}2`)))).toBe('the grid policy forbids job.submit: a; b (rule at line 2)')
  }
  expect(grid.denial(jobRequest(BOB))).toBeUndefined()
  await expect(grid.set(text)).rejects.toMatchObject({ code: 'POLICY_INVALID', line: 3 })
})

test.each([
  ['forbid (principal, action, resource) when { principal == Group::"ml" };', 'this rule can never match'],
  ['forbid (principal == Member::"bobb", action, resource is Job);', 'unknown member "bobb"'],
  ['forbid (principal in Group::"student", action, resource);', 'unknown group "student"'],
  ['forbid (principal, action, resource);', 'this rule covers only files'],
])('%s is refused unless forced', async (rule, mistake) => {
  const { grid } = policyFixture()
  await expect(grid.set(`\n${rule}`)).rejects.toThrow(`line 2: ${mistake}`)
  expect(grid.report().text).toBe('')
  expect(await grid.set(rule, { force: true })).toContainEqual(expect.stringContaining(mistake))
})

test.each([
  'forbid (principal in Group::"visitors", action, resource);',
  'forbid (principal, action, resource) when { resource.copies < 2 };',
])('%s can take effect, so it is set', async (rule) => {
  const { grid } = policyFixture()
  await grid.set(rule)
  expect(grid.report().text).toBe(rule)
})

test('similar requests share a decision, which follows changes of group', async () => {
  const { grid, people } = policyFixture()
  await grid.set('forbid (principal in Group::"students", action, resource is Job) when { resource.cores > 2 };')
  const authorize = vi.spyOn(grid.rules.ruleSet.cedar, 'authorize')
  for (const member of [ADA, EVE]) expect(grid.denial(jobRequest(member, { name: member, cores: 4 }))).toBeUndefined()
  expect(authorize).toHaveBeenCalledOnce()
  people[2] = { ...people[2]!, groups: ['students'] }
  expect(grid.denial(jobRequest(EVE, { cores: 4 }))).toContain('forbids')
})

test('rules see what a job really gets', () => {
  const seen = (fields: object) => jobRequest(BOB, fields, { Cores: 64, Gpus: 4 }).resource.attributes
  expect(seen({ exclusive: true, nodes: 2 })).toMatchObject({ cores: 64, totalCores: 128, gpus: 4, totalGpus: 8 })
  expect(seen({ where: 'Gpus > 0' })).toMatchObject({ cores: 1, gpus: 4 })
  expect(seen({ container: 'docker://python' })).toMatchObject({ image: 'docker://docker.io/library/python:latest' })
  expect(seen({ container: 'base.tar', stage: { in: ['base.tar'] } })).toMatchObject({ image: 'file:base.tar' })
})
