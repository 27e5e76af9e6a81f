import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createNetwork, type Network } from '../../../node/net/index.ts'
import { createRuntime, generateKey, rawPrivateKey } from '../../../node/keys/index.ts'
import { jobIdOf, jobWire, type JobReply, type JobRequest } from '../../../aem/protocol/index.ts'
import type { SignedStatement } from '../../../overlay/contract/index.ts'
import type { CallEnv, Plain } from '../../../overlay/index.ts'
import { DaemonClient } from '../../support/daemon.ts'
import { admitKey, credentialsOf, trustingAdmission } from '../../support/insider.ts'
import { Machine, until } from '../../support/machine.ts'
import { encoded, signedBy, submissionForm } from '../../support/statements.ts'
import { serveFile } from '../../support/web-server.ts'
import { MemoryLog } from '../net/grid.ts'

/** Tests what members, non-members and other nodes can make real daemons do on a user's behalf. */

let first: Machine
let second: Machine
let nonMember: Machine
let one: DaemonClient
let two: DaemonClient
let fingerprint: string
let controllerId: string
let strange: string
let fingerprints: Record<string, string>

beforeAll(async () => {
  first = new Machine({ ROOST_NAME: 'n1' })
  second = new Machine({ ROOST_NAME: 'n2' })
  nonMember = new Machine()
  await Promise.all([first.up(), nonMember.up()])
  await first.json('vo', 'inviters', 'add', 'everyone')
  await second.up('--join', (await first.json('invite')).ticket)
  one = new DaemonClient(first)
  two = new DaemonClient(second)
  const status = await one.status()
  fingerprint = status.grid.fingerprint
  controllerId = status.id
  strange = (await new DaemonClient(nonMember).status()).grid.fingerprint
  fingerprints = { first: fingerprint, outsider: strange }
  await until(
    'both nodes know each other',
    async () => (await one.names('alive')).length + (await two.names('alive')).length === 4,
  )
})
afterAll(() => Promise.all([first.end(), second.end(), nonMember.end()]))

/** Builds a request by the first machine's user, by default for the first machine's node. */
const submission = (run = 'true', controller = controllerId): { action: string; body: Plain } => ({
  action: 'job.submit',
  body: { controller, description: { run }, inputs: [] },
})

async function submit(
  at: DaemonClient,
  statement: SignedStatement,
  files: readonly Uint8Array<ArrayBuffer>[] = [],
): Promise<string> {
  const { status, body } = await at.ask('/aem/jobs', { method: 'POST', ...(await submissionForm(statement, files)) })
  return status === 200 ? body.id : body.error.code
}

const ID = /^[0-9a-hjkmnp-tv-z]{26}$/

describe('a submission', () => {
  test('is idempotent', async () => {
    const statement = await signedBy(first, fingerprint, submission())
    const id = await submit(one, statement)
    expect(id).toMatch(ID)
    expect(await submit(one, statement)).toBe(id)
    const { jobs } = (await one.ask('/aem/jobs?all=true')).body
    expect(jobs.filter((job: { id: string }) => job.id === id)).toHaveLength(1)
  })

  test('gets a specific error if it is for another grid or action, stale, future-dated or from a non-member', async () => {
    expect(await submit(one, await signedBy(nonMember, strange, submission()))).toBe('CREDENTIAL_INVALID')
    expect(await submit(one, await signedBy(first, fingerprint, { ...submission(), action: 'vo.invite' }))).toBe(
      'DENIED',
    )
    const dayMs = 86_400_000
    for (const wallMs of [Date.now() - dayMs, Date.now() + dayMs])
      expect(await submit(one, await signedBy(first, fingerprint, submission(), { wallMs }))).toBe('STATEMENT_STALE')
    const mine = await signedBy(first, fingerprint, submission())
    const theirs = await signedBy(second, fingerprint, submission())
    expect(await submit(one, { ...mine, certificate: theirs.certificate })).toBe('CREDENTIAL_INVALID')
    expect(await submit(one, { ...mine, certificate: theirs.certificate, signer: theirs.signer })).toBe(
      'SIGNATURE_INVALID',
    )
    expect(await submit(one, { ...mine, signature: theirs.signature })).toBe('SIGNATURE_INVALID')
  })

  test('is rejected by any other node, so it cannot run twice', async () => {
    const statement = await signedBy(first, fingerprint, submission())
    expect(await submit(one, statement)).toMatch(ID)
    expect(await submit(two, statement)).toBe('DENIED')
  })

  test('is rejected if it was modified in transit', async () => {
    const mine = await signedBy(first, fingerprint, submission('echo mine'))
    const { statement } = mine
    for (const changed of [
      { ...statement, body: submission('echo other').body },
      { ...statement, atMs: statement.atMs + 1 },
      { ...statement, nonce: Uint8Array.from(statement.nonce, (byte) => byte ^ 1) },
    ])
      expect(await submit(one, { ...mine, statement: changed })).toBe('SIGNATURE_INVALID')
    const file = new TextEncoder().encode('signed')
    const sha256 = createHash('sha256').update(file).digest('hex')
    const staged = await signedBy(first, fingerprint, {
      action: 'job.submit',
      body: {
        controller: controllerId,
        description: { run: 'true', stage: { in: ['f'] } },
        inputs: [{ name: 'f', bytes: file.length, sha256 }],
      },
    })
    expect(await submit(one, staged)).toBe('JOB_MALFORMED')
    expect(await submit(one, staged, [new TextEncoder().encode('forged')])).toBe('JOB_MALFORMED')
    expect(await submit(one, staged, [file])).toMatch(ID)
  })
})

describe('a cancellation', () => {
  test('is accepted once, on any node, and not from another member', async () => {
    const id = await submit(one, await signedBy(first, fingerprint, submission('sleep 600')))
    await until('it runs', async () => (await one.job(id)).state === 'running')
    const cancel = async (by: Machine, at: DaemonClient, jobId = id): Promise<string> => {
      const statement = await signedBy(by, fingerprints[by === nonMember ? 'outsider' : 'first']!, {
        action: 'job.cancel',
        body: { jobId },
      })
      const { body } = await at.ask(`/aem/jobs/${id}/cancel`, { method: 'POST', body: encoded(statement) })
      return body.error?.code ?? body.state
    }
    expect(await cancel(second, one)).toBe('DENIED')
    expect(await cancel(second, two)).toBe('DENIED')
    expect(await cancel(nonMember, one)).toBe('CREDENTIAL_INVALID')
    expect(await cancel(first, one, '0'.repeat(26))).not.toBe('cancelled')
    expect((await one.job(id)).state).toBe('running')
    expect((await second.run('cancel', id)).status).toBe(4)
    await cancel(first, two)
    await until('it is cancelled', async () => (await one.job(id)).state === 'cancelled')
  })
})

describe('an admin', () => {
  const submitAsMember = async (fields: object): Promise<string> => {
    writeFileSync(join(second.home, 'job.yaml'), JSON.stringify({ run: 'sleep 600 # sesame', ...fields }))
    return (await second.json('submit', 'job.yaml')).id
  }

  test("holds, releases and cancels a member's job by name, and can do nothing else with it", async () => {
    const id = await submitAsMember({ hold: true })
    expect(JSON.stringify(await first.ask(`/v1/jobs/${id}/hold`, { reason: 'not today' }))).not.toContain('sesame')
    expect((await two.job(id)).reason).toMatch(/^by admin .+: not today$/)
    expect((await second.run('release', id)).stderr).toContain('is held by an admin')
    await first.json('release', id)
    await until('it runs', async () => (await two.job(id)).state === 'running')
    for (const command of [
      ['logs', id],
      ['get', id],
      ['suspend', id],
      ['exec', id, '--', 'true'],
    ])
      expect((await first.run(...command)).stderr).toContain('DENIED')
    await first.json('cancel', id)
    await until('it is cancelled', async () => (await two.job(id)).state === 'cancelled')
    expect((await two.job(id)).reason).toMatch(/^cancelled by admin ./)
    const audited = async (): Promise<string[]> =>
      (await first.json('vo', 'audit')).records.map((one: any) => `${one.action} ${one.object} ${one.result}`)
    for (const action of ['hold', 'release', 'cancel']) await expect.poll(audited).toContain(`job.${action} ${id} ok`)
  })

  test("needs the scope admin to change a member's job with a token", async () => {
    const id = await submitAsMember({ hold: true })
    const own = await submit(one, await signedBy(first, fingerprint, submission('sleep 600')))
    for (const [scope, job, status] of [
      ['jobs', id, 403],
      ['jobs', own, 200],
      ['admin', id, 200],
    ] as const) {
      const { url, token } = await first.json('api', 'token', 'create', '--scope', scope)
      const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
      for (const path of [`/v1/jobs/${job}/cancel`, `/v1/aem/jobs/${job}/cancel`])
        expect((await fetch(new URL(path, url), { method: 'POST', headers, body: '{}' })).status).toBe(status)
    }
  })
})

test('only its owner and admins see why a job failed', async () => {
  const { url } = await serveFile((_, response) => response.writeHead(404).end())
  const submitAt = async (machine: Machine, name: string): Promise<string> => {
    const job = { run: 'true', hold: true, where: `Name == "${name}"`, stage: { from: { data: `${url}-s3cret` } } }
    return (await machine.ask('/v1/jobs', { job })).id
  }
  const viewsOf = (machine: Machine, id: string): Promise<string[]> =>
    Promise.all(
      [
        ['show', id],
        ['ps', '--all'],
        ['job', 'events', id],
        ['sql', `SELECT reason FROM jobs WHERE id = '${id}'`],
      ].map(async (words) => {
        if (words[0] !== 'ps') return (await machine.run('--json', ...words)).stdout
        return JSON.stringify((await machine.json(...words)).jobs.filter((job: any) => job.id === id))
      }),
    )
  for (const [owner, node, other, isShown] of [
    [first, 'n1', second, false],
    [second, 'n2', first, true],
  ] as const) {
    const id = await submitAt(owner, node)
    const following = other.run('--json', 'job', 'events', '--follow', id)
    await owner.json('release', id)
    expect((await owner.run('wait', id)).stdout).toContain('s3cret')
    for (const text of await viewsOf(owner, id)) expect(text).toContain('s3cret')
    for (const text of [(await following).stdout, ...(await viewsOf(other, id))]) {
      expect(text).toContain(isShown ? 's3cret' : 'only its owner and admins see why')
      expect(text.includes('s3cret')).toBe(isShown)
    }
  }
  expect((await second.run('usage', '--records', 'json')).stdout).not.toContain('s3cret')
}, 180_000)

describe('an invitation', () => {
  test('requires a fresh signature from a member', async () => {
    const invite = async (statement: SignedStatement): Promise<string> => {
      const { body } = await one.ask('/invites', { method: 'POST', body: encoded(statement) })
      return body.error?.code ?? 'a ticket'
    }
    const statement = await signedBy(second, fingerprint, { action: 'vo.invite', body: {} })
    expect(await invite(statement)).toBe('a ticket')
    expect(await invite(statement)).toBe('STATEMENT_STALE')
    expect(await invite(await signedBy(nonMember, strange, { action: 'vo.invite', body: {} }))).toBe(
      'CREDENTIAL_INVALID',
    )
    expect(await invite(await signedBy(first, fingerprint, submission()))).toBe('DENIED')
  })
})

describe('a malicious member node', () => {
  let network: Network
  let env: CallEnv<JobRequest, JobReply>
  let victim: string

  beforeAll(async () => {
    const { key, certificate } = await admitKey(first)
    network = await createNetwork(
      { privateKey: rawPrivateKey(key), listen: ['/ip4/127.0.0.1/tcp/0'] },
      {
        admission: trustingAdmission(credentialsOf(key, certificate)),
        runtime: createRuntime(key),
        vo: () => fingerprint,
        log: new MemoryLog(),
      },
    )
    const { id, addresses } = await one.status()
    victim = id
    network.know(id, addresses)
    await network.connect(id)
    env = network.serve(jobWire, { answer: () => ({ type: 'noted' }) as JobReply })
  })
  afterAll(() => network.stop())

  test('cannot call local-only routes', async () => {
    const fetch = network.peerFetch(victim)
    const codeOf = async (path: string, init?: RequestInit): Promise<string> => {
      const response = await fetch(`http://peer${path}`, init)
      const { error } = (await response.json()) as { error?: { code: string } }
      return error?.code ?? String(response.status)
    }
    const json = { 'content-type': 'application/json' }
    expect(await codeOf('/shutdown', { method: 'POST' })).toBe('DENIED')
    expect(await codeOf('/leave', { method: 'POST' })).toBe('DENIED')
    expect(await codeOf('/doctor')).toBe('DENIED')
    expect(await codeOf('/labels', { method: 'PUT', headers: json, body: '{"set":{"a":1},"remove":[]}' })).toBe(
      'DENIED',
    )
    expect(await codeOf('/invites', { method: 'POST', body: new Uint8Array([0xf6]) })).toBe('MESSAGE_MALFORMED')
    expect(await codeOf('/status')).toBe('200')
  })

  test('cannot run an unsigned description or place units for another controller', async () => {
    const signed = await signedBy(first, fingerprint, submission('echo signed', network.self))
    const crypto = createRuntime(generateKey()).crypto
    const assign = async (statement: SignedStatement, changes: object = {}): Promise<string> => {
      const plain = statement as unknown as Plain & {}
      const request = {
        type: 'confirm',
        jobId: jobIdOf(plain, crypto),
        attempt: 1,
        index: 0,
        peers: [victim],
        controller: network.self,
        statement: plain,
        ...changes,
      } as unknown as JobRequest
      return env.call(victim, request, { timeoutMs: 5_000 }).then(
        ({ type }) => type,
        (error: { code: string }) => error.code,
      )
    }
    const forged = { ...signed.statement, body: submission('echo forged', network.self).body }
    // A node that has seen a request signed for another controller cannot replay it.
    expect(await assign(await signedBy(first, fingerprint, submission('echo again', victim)))).toBe('DENIED')
    expect(await assign({ ...signed, statement: forged })).toBe('SIGNATURE_INVALID')
    expect(await assign(signed, { controller: victim })).toBe('CONTROLLER_UNKNOWN')
    expect(await assign(signed, { peers: [network.self] })).toBe('DENIED')
    expect(await assign(signed, { peers: [victim, network.self] })).toBe('DENIED')
    expect(await assign(signed, { jobId: '0'.repeat(26) })).toBe('DENIED')
    expect(await assign(await signedBy(nonMember, strange, submission()))).toBe('CREDENTIAL_INVALID')
    expect(await assign(await signedBy(first, fingerprint, { ...submission(), action: 'job.cancel' }))).toBe('DENIED')
    const { body } = await one.ask('/status')
    expect(body.id).toBe(victim)
  })

  test('cannot fetch the input files of a job that it does not run', async () => {
    const file = join(first.home, 'secret')
    writeFileSync(file, 'secret')
    writeFileSync(join(first.home, 'job.yaml'), 'run: sleep 30\nstage: { in: [secret] }\n')
    const { id } = await first.json('submit', join(first.home, 'job.yaml'))
    const response = await network.peerFetch(victim)(`http://peer/aem/jobs/${id}/inputs/secret`)
    expect(await response.json()).toMatchObject({ error: { code: 'DENIED' } })
    await first.run('cancel', id)
  })
})
