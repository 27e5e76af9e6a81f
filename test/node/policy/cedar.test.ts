import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { CedarPolicy } from '../../../node/policy/cedar.ts'
import { FILES_POLICY_SCHEMA } from '../../../xfs/protocol/index.ts'
import { policyRequest, type FileAction, type PolicyResource } from '../../../xfs/protocol/catalog/vo-policy.ts'

const SCHEMA = `entity Member;${FILES_POLICY_SCHEMA}`
const HOME: PolicyResource = {
  id: 'home-000000000000',
  owner: 'ada',
  copiesCount: 3,
  quorumCount: 2,
  quotaBytes: 2 ** 30,
}

test('the example policy denies exactly what it describes, with its reasons', () => {
  const policy = new CedarPolicy(readFileSync(join(import.meta.dirname, '../../../examples/policy.cedar'), 'utf8'))
  policy.validate(SCHEMA)
  const denialReason = (member: string, action: FileAction, volume: Partial<PolicyResource> = {}): string | undefined =>
    policy.denialReason(policyRequest(member, action, { ...HOME, ...volume }))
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
  const policy = new CedarPolicy(
    'forbid (principal, action, resource) when { resource.quotaBytes * 9000000000000 < 0 };',
  )
  expect(policy.denialReason(policyRequest('ada', 'fs.read', HOME))).toContain('a rule failed')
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
  ['a template', 'forbid (principal == ?principal, action, resource);', {}],
  ['excessive nesting', `forbid (principal, action, resource) when { ${'('.repeat(999)}true${')'.repeat(999)} };`, {}],
])('%s is rejected without affecting the next policy', (_name, text, where) => {
  expect(() => new CedarPolicy(text).validate(SCHEMA)).toThrow(
    expect.objectContaining({ code: 'POLICY_INVALID', ...where }),
  )
  expect(
    new CedarPolicy('forbid (principal, action, resource);').denialReason(policyRequest('ada', 'fs.read', HOME)),
  ).toBe('')
})
