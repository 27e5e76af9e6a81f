import { decode, encode } from 'cborg'
import { expect, test } from 'vitest'
import {
  credentialsOf,
  jobsReadBy,
  openBody,
  readDescription,
  readSubmission,
  requirementOf,
  resumeOf,
  volumesOf,
  type JobFields,
} from '../../../aem/protocol/index.ts'
import { unwrapKey, wrapKey } from '../../../aem/protocol/model/index.ts'
import { sealBody, sealCipherOf } from '../../../aem/secrets/index.ts'
import { generateKey, pairSecretsOf } from '../../../node/keys/index.ts'

const [origin, worker, bystander] = [1, 2, 3].map(() => {
  const key = generateKey()
  return sealCipherOf(key.id, pairSecretsOf(key))
}) as [Cipher, Cipher, Cipher]
type Cipher = ReturnType<typeof sealCipherOf>

const SHA256 = 'a'.repeat(64)
const OTHER_JOB = '0'.repeat(26)
const LOAN = { volume: 'home', atMs: 0, nonce: new Uint8Array(16), signature: new Uint8Array(64) }
const run = 'analyse PRIVATE'

function bodyOf(description: JobFields, names: readonly string[] = []): JobFields {
  const inputs = names.map((name) => ({ name, bytes: 1, sha256: SHA256 }))
  const loans = volumesOf(readDescription(description)).map((volume) => ({ ...LOAN, volume }))
  return { format: 7, controller: origin.self, description, inputs, loans, serviceGrant: {}, commit: 'PRIVATE' }
}

/** Seals a body, and passes it through the encoding that sorts its keys. */
function seal(whole: JobFields): { body: any; key: Uint8Array } {
  const { body, key } = sealBody(whole)
  return { body: decode(encode(body)), key }
}

test.each<[string, JobFields, string[]?]>([
  ['variables', { run, env: { PRIVATE: 'PRIVATE' }, workdir: 'PRIVATE' }],
  ['secrets', { run: ['analyse', 'PRIVATE'], secrets: ['PRIVATE'] }, ['/secrets']],
  [
    'inputs',
    { run, stage: { in: ['PRIVATE', 'image.tar'], out: ['PRIVATE'] }, container: 'image.tar' },
    ['PRIVATE', 'image.tar'],
  ],
  ['a downloaded image', { run, stage: { from: { 'image.tar': 'https://PRIVATE.test/a' } }, container: 'image.tar' }],
  ['items', { run, array: '1-2', each: { table: 'PRIVATE', columns: ['PRIVATE'], 'own-input': true } }, ['/items']],
  ['commands', { array: '1-2', each: { commands: 'PRIVATE' } }, ['/items']],
  [
    'URLs',
    {
      run,
      stage: { from: { zzz: 'https://a.test/?PRIVATE', PRIVATE: 'https://PRIVATE.test', c: `job:${OTHER_JOB}/a` } },
    },
  ],
  [
    'a server',
    { run, stage: { upload: { PRIVATE: 'ftp://PRIVATE.test/a' }, logins: { 'a.test': { secret: 'PRIVATE' } } } },
  ],
  [
    'volumes',
    {
      run,
      array: '1-2',
      stage: { from: { a: 'lab:/{p}' }, parameters: { p: ['PRIVATE', 'b'] }, out: ['a'], to: 'lab:/PRIVATE/{element}' },
    },
  ],
  ['mounts', { run, mounts: ['home:/PRIVATE=/data:ro'], stage: { here: true, mounted: true, directory: '/data/a' } }],
  ['an overlay', { run, container: 'debian', overlay: { files: ['/PRIVATE'] } }],
  ['a service', { run, service: { name: 'web', health: { command: 'PRIVATE' } } }],
  ['a workspace', { run: 'sleep infinity' }],
])('the outline of a job with %s is scheduled like the job, and shows nothing private', (_, description, names) => {
  const whole = bodyOf(description, names)
  const { body, key } = seal(whole)
  expect(Buffer.from(encode(body)).toString('latin1')).not.toMatch(/private/i)
  const factsOf = (value: JobFields): unknown[] => {
    const job = readSubmission(value)
    const facts = [requirementOf, resumeOf, volumesOf, jobsReadBy].map((factOf) => factOf(job.description))
    return [job.description.name, credentialsOf(job), ...facts]
  }
  expect(factsOf(body)).toEqual(factsOf(whole))
  expect(openBody(body, key, worker)).toEqual({ ...whole, salt: expect.any(String) })
})

test('a job opens only with its own key, and only as it was sealed', () => {
  const { body, key } = seal(bodyOf({ run }))
  expect(() => openBody(body, seal(bodyOf({ run })).key, worker)).toThrow('does not belong to this job')
  for (const bytes of [body.sealed.bytes.with(0, body.sealed.bytes[0] ^ 1), body.sealed.bytes.subarray(0, 4)])
    expect(() => openBody({ ...body, sealed: { ...body.sealed, bytes } }, key, worker)).toThrow('is damaged')
})

test('the sealed part cannot ask for more than the outline shows', () => {
  const plain = seal(bodyOf({ run, stage: { in: ['a'] } }, ['a'])).body
  const reopen = (whole: JobFields) => {
    const { body, key } = seal(whole)
    return openBody({ ...plain, sealed: body.sealed }, key, worker)
  }
  expect(() => reopen(bodyOf({ run, stage: { from: { a: 'file:///a' } } }))).toThrow('differs from its outline')
  expect(() => reopen(bodyOf({ run, stage: { in: ['a'] } }, ['/secrets']))).toThrow('differs from its outline')
  expect(reopen(bodyOf({ run, stage: { in: ['a'] }, cores: 64 }, ['a']))['description']).not.toHaveProperty('cores')
})

test('a wrap opens only on its two nodes, and only for the same owner', () => {
  const { body, key } = seal(bodyOf({ run }))
  const job = { owner: 'ada', body }
  const wrap = wrapKey(job, key, worker.self, origin)
  expect([origin, worker].map((node) => unwrapKey(job, [wrap], node))).toEqual([key, key])
  expect(unwrapKey(job, [wrap, { ...wrap, to: bystander.self }], bystander)).toBeUndefined()
  expect(unwrapKey({ owner: 'eve', body }, [wrap], worker)).toBeUndefined()
})
