import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Boards, jobIdOf, type JobBoard, type JobEvent } from '../../../../aem/protocol/index.ts'
import { homeOf } from '../../../../aem/service/http/statement.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { HandEnv, peerIds } from '../../../overlay/descriptor/hand-env.ts'

test('who submits while the jobs of a node go onto its board waits until they are there', async () => {
  const [self] = peerIds(1)
  const loneJobs = { isClosed: false }
  const service = { tenures: [{ home: self }] as object[], views: () => [], yield: () => {} }
  const host = {
    self,
    nodes: { list: () => [], get: () => undefined },
    groups: { list: () => [], register: async () => {}, client: () => ({}) },
    runtime: new HandEnv(self!),
    log: { warn: () => {}, debug: () => {} },
  }
  const boards = new Boards({ host, service, loneJobs, copiesCount: 3 } as never)
  let isOver = false
  const sleep = async (): Promise<void> => {
    await turn()
    if (isOver) throw new RoostError('CANCELLED', 'the test is over')
  }
  await boards.start({ sleep })
  expect(await boards.ownHolder()).toBe(self)

  loneJobs.isClosed = true
  let holder: string | undefined
  const asked = boards.ownHolder().then((found) => (holder = found))
  for (let turns = 0; turns < 5; turns++) await turn()
  expect(holder).toBeUndefined()
  service.tenures = [{ home: self, mandate: {} }]
  expect(await asked).toBe(self)
  isOver = true
})

test('what leaves the board of one home takes nothing from a job of another', async () => {
  const [self, home, stranger] = peerIds(3) as [string, string, string]
  const runtime = new HandEnv(self)
  let makeBoard!: () => JobBoard
  const groups = { list: () => [], register: async (_kind: string, make: () => JobBoard) => void (makeBoard = make) }
  const touched: string[] = []
  const touch = async (jobId: string): Promise<void> => void touched.push(jobId)
  const host = { self, groups, runtime }
  const dependencies = {
    host,
    service: { views: () => [] },
    loneJobs: {},
    inputs: { remove: touch },
    archive: touch,
    homeOf,
  }
  await new Boards(dependencies as never).start({ sleep: () => new Promise(() => {}) })
  const statement = { statement: { body: { controller: home } } }
  const jobId = jobIdOf(statement, runtime.crypto)
  const passOver = (peer: string, signed: object): void => {
    const board = makeBoard()
    const apply = (command: object) => board.apply(command as never, { peer, index: 1, atMs: 0 })
    const first = { type: 'submitted', jobId, controller: peer, statement: signed, number: 1 } as JobEvent
    apply({ type: 'found', mandate: { home: peer, holders: [peer] } })
    apply({ type: 'lead' })
    apply({ type: 'append', epoch: 1, serial: 1, jobId, events: [first] })
    apply({ type: 'remove', epoch: 1, jobId })
  }
  passOver(stranger, statement)
  passOver(stranger, { statement: { body: { controller: stranger } } })
  expect(touched).toEqual([])
  passOver(home, statement)
  expect(touched).toEqual([jobId, jobId])
})
