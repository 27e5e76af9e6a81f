import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { LogGroups, jobIdOf, type ReplicatedJobLog, type JobEvent } from '../../../../aem/protocol/index.ts'
import { logGroupNameOf } from '../../../../aem/protocol/log/group.ts'
import { matchesStatement } from '../../../../aem/service/logged-submission.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../../../overlay/descriptor/manual-env.ts'

test('a submission waits while local jobs are moved to the replicated log', async () => {
  const [self] = peerIds(1)
  const localJobs = { isClosed: false }
  const agent = { leaderships: [{ origin: self }] as object[], views: () => [], yield: () => {} }
  const host = {
    self,
    nodes: { list: () => [], get: () => undefined },
    groups: { list: () => [], register: async () => {}, client: () => ({}) },
    runtime: new ManualEnv(self!),
    log: { warn: () => {}, debug: () => {} },
  }
  const logGroups = new LogGroups({ host, agent, localJobs, copiesCount: 3 } as never)
  let isOver = false
  const sleep = async (): Promise<void> => {
    await turn()
    if (isOver) throw new RoostError('CANCELLED', 'the test is over')
  }
  await logGroups.start({ sleep })
  expect(await logGroups.ownLeader()).toBe(self)

  localJobs.isClosed = true
  let leader: string | undefined
  const asked = logGroups.ownLeader().then((found) => (leader = found))
  for (let turns = 0; turns < 5; turns++) await turn()
  expect(leader).toBeUndefined()
  agent.leaderships = [{ origin: self, delegation: {} }]
  expect(await asked).toBe(self)
  isOver = true
})

test("one node's log can neither show nor remove a job of another submit node", async () => {
  const [self, origin, outsider] = peerIds(3) as [string, string, string]
  const runtime = new ManualEnv(self)
  let makeLog!: (name: string) => ReplicatedJobLog
  const groups = {
    list: () => [],
    register: async (_kind: string, make: (name: string) => ReplicatedJobLog) => void (makeLog = make),
  }
  const touched: string[] = []
  const touch = async (jobId: string): Promise<void> => void touched.push(jobId)
  const host = { self, groups, runtime }
  const dependencies = {
    host,
    agent: { views: () => [] },
    localJobs: {},
    removeInputs: touch,
    archive: touch,
    matchesStatement: (event: never) => matchesStatement(event, runtime.crypto),
  }
  const logGroups = new LogGroups(dependencies as never)
  await logGroups.start({ sleep: () => new Promise(() => {}) })
  const statement = { signer: origin, statement: { body: { controller: origin } } }
  const jobId = jobIdOf(statement, runtime.crypto)
  const passOver = (peer: string, signed: typeof statement, namedAfter = peer): void => {
    const jobLog = makeLog(logGroupNameOf(namedAfter, runtime.crypto))
    const apply = (command: object) => jobLog.apply(command as never, { peer, index: 1, atMs: 0 })
    const first = {
      type: 'submitted',
      jobId,
      owner: origin,
      body: signed.statement.body,
      controller: peer,
      statement: signed,
      number: 1,
    } as JobEvent
    apply({ type: 'found', mandate: { home: peer, holders: [peer] } })
    apply({ type: 'lead' })
    apply({ type: 'append', epoch: 1, serial: 1, jobId, events: [first] })
    expect(logGroups.ids('')).toEqual(namedAfter === origin ? [jobId] : [])
    apply({ type: 'remove', epoch: 1, jobId })
  }
  passOver(outsider, statement)
  passOver(origin, statement, outsider)
  passOver(outsider, { signer: origin, statement: { body: { controller: outsider } } })
  expect(touched).toEqual([])
  passOver(origin, statement)
  expect(touched).toEqual([jobId, jobId])
})
