import { expect, test } from 'vitest'
import { JobPolicy, readDescription, SECRETS_INPUT, subjectOf, type JobView } from '../../../../aem/protocol/index.ts'

const ports = { nodes: { isNetworkBooted: (id: string) => id === 'pc' } } as never

function policyOf(fields: object, view: Partial<JobView> = {}): JobPolicy {
  const description = readDescription({ run: 'true', ...fields })
  return new JobPolicy(ports, subjectOf({ owner: 'ann', description, ...view }))
}

test.each<[string, object, Partial<JobView>?]>([
  ['secrets', { secrets: ['TOKEN'] }],
  ['secrets', {}, { inputs: [{ name: SECRETS_INPUT, bytes: 256, sha256: '' }] }],
  ['volumes', { volumes: ['lab'] }],
  ['volumes', { mounts: ['lab:/data=/data'] }],
  ['volumes', { stage: { from: { data: 'lab:/data' } } }],
  ['volumes', { stage: { out: ['result'], to: 'lab:/results' } }],
  ['volumes', {}, { hasGrants: true }],
  ['Kerberos ticket', { kerberos: true }],
  ['grant to submit jobs', { children: 2 }],
  ['webhook URL', { notify: { web: 'https://chat.example/hooks/abc' } }],
  ['URL parameters', { stage: { from: { data: 'https://files.example/data?signature=abc' } } }],
])('keeps the %s of %j from network-booted nodes only', (credentials, fields, view) => {
  const policy = policyOf(fields, view)
  expect(policy.denialOn({ id: 'pc' })).toContain(`the job's ${credentials};`)
  expect(policy.denialOn({ id: 'server' })).toBeUndefined()
  expect(policy.classKey).not.toBe(policyOf({}).classKey)
})

test.each([{}, { env: { SIZE: '3' } }, { stage: { from: { data: 'https://files.example/data' } } }])(
  'lets %j run there',
  (fields) => {
    expect(policyOf(fields).denialOn({ id: 'pc' })).toBeUndefined()
  },
)

test.each([
  ['NetworkBoot', true],
  ['networkboot == true && Cores > 1', true],
  ['NetworkBoot || true', true],
  [`Cores > 1 && (member("NetworkBoot", Features) =?= true || 'NetworkBoot' =?= true)`, true],
  ['Name == "pc"', false],
  ['Name == "NetworkBoot" // NetworkBoot', false],
  ['!NetworkBoot', false],
  ['NetworkBoot == false', false],
  ['NetworkBoot =!= true || Name == "server"', false],
  ['NetworkBoot =!= false', false],
  ['isUndefined(NetworkBoot)', false],
  ['!(NetworkBoot && Cores > 1)', false],
])('decides whether `%s` asks for them: %s', (where, asks) => {
  expect(policyOf({ secrets: ['TOKEN'], where }).denialOn({ id: 'pc' }) === undefined).toBe(asks)
})
