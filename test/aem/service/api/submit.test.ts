import { expect, onTestFinished, test, vi } from 'vitest'
import { readDescription, VerifiedSubmission, jobIdOf } from '../../../../aem/protocol/index.ts'
import { submitJob } from '../../../../aem/service/api/submission.ts'
import { SubmitApi } from '../../../../aem/service/api/submit.ts'
import { formOf } from '../../../../aem/service/http/submitted-form.ts'
import { RoostError, type PeerId } from '../../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../../../overlay/descriptor/manual-env.ts'

const [origin, other] = peerIds(2) as [PeerId, PeerId]

const check = () => ({ owner: origin, body: { controller: origin, description: { run: 'true' }, inputs: [] } })

function submission(atMs = 1): Request {
  const statement = { action: 'job.submit', body: {}, atMs, nonce: new Uint8Array(16) }
  const signed = { statement, signer: origin, certificate: new Uint8Array(), signature: new Uint8Array(64) }
  return new Request('http://roost/aem/jobs', { method: 'POST', body: formOf({ statement: signed, files: new Map() }) })
}

test('a submission is retried across a leader change', async () => {
  const answers = [
    new RoostError('CONTROLLER_SUPERSEDED', 'no more'),
    new RoostError('CONNECTION_LOST', 'no answer', { certain: false }),
    Response.json({ id: 'job' }),
  ]
  const routeSubmission = vi.fn(async (_options: { mayBeInterim: boolean }) => ({ leader: other }))
  const logGroups = {
    requireAccepting: () => {},
    view: () => undefined,
    routeSubmission,
    copiesOf: () => 3,
    copiesWanted: 3,
  }
  const policyOf = () => ({ require: () => {} })
  const controllers = {
    ask: async () => {
      const answer = answers.shift()!
      if (answer instanceof RoostError) throw answer
      return answer
    },
  }
  const jobs = new SubmitApi({
    self: origin,
    logGroups,
    controllers,
    inputKeeper: { keep: async () => [] },
    check,
    policyOf,
    crypto: new ManualEnv(origin).crypto,
  } as never)
  const asking = { caller: { via: 'user' }, signal: new AbortController().signal }
  expect(await jobs.submit(submission(), asking as never)).toMatchObject({ id: 'job', copies: 3 })
  // After the lost connection, the job may be in the log.
  expect(routeSubmission.mock.calls.map(([{ mayBeInterim }]) => mayBeInterim)).toEqual([true, true, false])
  answers.push(new RoostError('DENIED', 'not you'))
  await expect(jobs.submit(submission(), asking as never)).rejects.toMatchObject({ code: 'DENIED' })
})

test('the leader learns where the inputs of a submission are, and does not get them', async () => {
  const ask = vi.fn(async (_node: PeerId, _path: string, _init: RequestInit) => Response.json({ id: 'job' }))
  const jobs = new SubmitApi({
    self: origin,
    logGroups: {
      requireAccepting: () => {},
      view: () => undefined,
      routeSubmission: async () => ({ leader: other }),
      copiesOf: () => 3,
    },
    controllers: { ask },
    inputKeeper: { keep: async () => [origin] },
    check,
    policyOf: () => ({ require: () => {} }),
    crypto: new ManualEnv(origin).crypto,
  } as never)
  const asking = { caller: { via: 'user' }, signal: new AbortController().signal }
  await jobs.submit(submission(), asking as never)
  expect(ask.mock.calls).toMatchObject([
    [other, `/jobs?keepers=${origin}`, { headers: { 'content-type': 'application/cbor' } }],
  ])
})

test('a former leader rejects a forwarded submission', async () => {
  const logGroups = { replicasOf: () => [origin, other] }
  const jobs = new SubmitApi({ self: other, logGroups, check, agent: { leaderships: [] } } as never)
  const asking = { caller: { via: 'peer', peer: origin }, signal: new AbortController().signal }
  await expect(jobs.submit(submission(), asking as never)).rejects.toMatchObject({ code: 'CONTROLLER_SUPERSEDED' })
})

test('a leader that is replaced while it stores the inputs lets the submitter try again', async () => {
  const agent = {
    leaderships: [{ origin }],
    submitted: async () => undefined,
    view: () => undefined,
    submit: () => Promise.reject(new RoostError('DENIED', 'signed for another node')),
  }
  const jobs = new SubmitApi({
    self: other,
    logGroups: { replicasOf: () => [origin, other] },
    inputKeeper: { keep: async () => agent.leaderships.splice(0).map(() => other) },
    inputs: { remove: async () => {} },
    policyOf: () => ({ require: () => {} }),
    crypto: new ManualEnv(origin).crypto,
    check,
    agent,
  } as never)
  const asking = { caller: { via: 'peer', peer: origin }, signal: new AbortController().signal }
  await expect(jobs.submit(submission(), asking as never)).rejects.toMatchObject({ code: 'CONTROLLER_SUPERSEDED' })
})

test.each([{ certain: false }, { certain: true }])(
  'the files of a refused job stay only if it may be in the log (certain: $certain)',
  async (outcome) => {
    const description = readDescription({ run: 'true' })
    const verified = { submission: { controller: origin, description, inputs: [{ name: 'in' }] } }
    const form = { statement: {}, files: new Map([['in', new Uint8Array(1)]]) }
    const error = new RoostError('GROUP_UNREACHABLE', 'no quorum', { certain: outcome.certain })
    const remove = vi.fn()
    const dependencies = {
      agent: { submitted: async () => undefined, view: () => undefined, submit: () => Promise.reject(error) },
      inputKeeper: { keep: async () => [origin] },
      inputs: { remove },
      policyOf: () => ({ require: () => {} }),
      crypto: new ManualEnv(origin).crypto,
    }
    await expect(submitJob(form as never, verified as never, dependencies as never)).rejects.toBe(error)
    expect(remove).toHaveBeenCalledTimes(outcome.certain ? 1 : 0)
  },
)

test('a singleton waits for the quorum, because its predecessor may be running', async () => {
  const routeSubmission = vi.fn().mockRejectedValue(new RoostError('GROUP_UNREACHABLE', 'no quorum', { certain: true }))
  const jobs = new SubmitApi({
    self: origin,
    logGroups: { requireAccepting: () => {}, view: () => undefined, routeSubmission },
    check: () => ({ ...check(), body: { ...check().body, description: { run: 'true', singleton: true } } }),
    crypto: new ManualEnv(origin).crypto,
  } as never)
  const asking = { caller: { via: 'user' }, signal: new AbortController().signal }
  await expect(jobs.submit(submission(), asking as never)).rejects.toThrow('no quorum')
  expect(routeSubmission.mock.calls).toEqual([[{ mayBeInterim: false }]])
})

test('without a quorum, only a new key is accepted, and its repeat returns that job', async () => {
  const { crypto } = new ManualEnv(origin)
  const body = { ...check().body, key: 'k' }
  const views = new Map<string, object>()
  const agent = {
    keyedInterim: async () => views.values().next().value,
    submitted: async () => undefined,
    async submit({ statement }: VerifiedSubmission) {
      const id = jobIdOf(statement, crypto)
      return views.set(id, { id }).get(id)
    },
  }
  const routeSubmission = async ({ mayBeInterim }: { mayBeInterim: boolean }) => {
    if (!mayBeInterim) throw new RoostError('GROUP_UNREACHABLE', 'no quorum')
    return { leader: origin, isInterim: true }
  }
  const jobs = new SubmitApi({
    self: origin,
    logGroups: { requireAccepting: () => {}, view: () => undefined, routeSubmission, copiesOf: () => 1 },
    inputKeeper: { keep: async () => [origin] },
    policyOf: () => ({ require: () => {} }),
    sealed: { open: async () => ({ body }) },
    check: () => ({ owner: origin, body }),
    agent,
    crypto,
  } as never)
  const asking = { caller: { via: 'user' }, signal: new AbortController().signal } as never
  await expect(jobs.submit(submission(1), asking)).rejects.toThrow('no quorum')
  const { id } = await jobs.submit(submission(2), asking, { isNewKey: true })
  expect(await jobs.submit(submission(3), asking)).toMatchObject({ id })
  expect([...views.keys()]).toEqual([id])
})

test.each([
  [{ stage: { from: { in: 'data:/in' } } }, 'VOLUME_OFFLINE'],
  [{ volumes: ['data'] }, 'VOLUME_OFFLINE'],
  [{ stage: { from: { in: 'other:/in' }, out: ['result'], to: 'data:/out' } }, 'GROUP_UNREACHABLE'],
])('with unmerged offline changes to a volume, submitting %j ends in %s', async (fields, code) => {
  const parsed = { controller: origin, description: readDescription({ run: 'true', ...fields }) }
  const verify = vi.spyOn(VerifiedSubmission, 'verify').mockReturnValue({ submission: parsed, body: {} } as never)
  onTestFinished(() => verify.mockRestore())
  const routeSubmission = vi.fn().mockRejectedValue(new RoostError('GROUP_UNREACHABLE', 'no quorum', { certain: true }))
  const mergeOffline = async (volume: string): Promise<void> => {
    if (volume === 'data') throw new RoostError('KEY_REQUIRED', 'the merge needs a key')
  }
  const jobs = new SubmitApi({
    self: origin,
    logGroups: { requireAccepting: () => {}, view: () => undefined, routeSubmission },
    files: { mergeOffline },
    crypto: new ManualEnv(origin).crypto,
  } as never)
  const asking = { caller: { via: 'user' }, signal: new AbortController().signal }
  await expect(jobs.submit(submission(), asking as never)).rejects.toMatchObject({ code })
})
