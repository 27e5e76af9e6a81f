import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Boards } from '../../../aem/protocol/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { HandEnv, peerIds } from '../../overlay/descriptor/hand-env.ts'

test('who submits while the jobs of a node go onto its board waits until they are there', async () => {
  const [self] = peerIds(1)
  const loneJobs = { isClosed: false }
  const service = { tenures: [{ home: self }] as object[], views: () => [], yield: () => {} }
  const host = {
    self,
    nodes: { list: () => [], get: () => undefined },
    groups: { list: () => [], register: async () => {}, client: () => ({}) },
    surroundings: new HandEnv(self!),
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
