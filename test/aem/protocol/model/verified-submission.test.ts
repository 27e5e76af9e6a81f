import { expect, test } from 'vitest'
import { jobIdOf, SUBMIT_ACTION, VerifiedSubmission, type CheckStatement } from '../../../../aem/protocol/index.ts'
import { verifyOrder } from '../../../../aem/protocol/worker/verify-order.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { JobGrid, USER } from '../job-grid.ts'

test('a submission is verified once and uses its nonce once, however often it is submitted', async () => {
  const grid = new JobGrid({ seed: 1, machineCount: 1, cores: 1 })
  await grid.sim.run(100)
  const node = grid.ids[0]!
  const body = { controller: node, description: { run: 'exit 0 after 10' }, inputs: [] }
  const checks: string[] = []
  const verified = VerifiedSubmission.verify(grid.statement(SUBMIT_ACTION, body), (_statement, _action, { fresh }) => {
    checks.push(fresh ? 'nonce' : 'signature')
    return { owner: USER, body }
  })
  const agent = grid.services.get(node)!
  for (let count = 0; count < 3; count++) await grid.sim.runTask(() => agent.submit(verified), 1_000)
  expect(agent.views()).toHaveLength(1)
  expect(checks).toEqual(['signature', 'nonce'])
})

test('a worker verifies the submission that a controller sends it', () => {
  const crypto = { hash: () => new Uint8Array(32) } as never
  const assignment = {
    jobId: jobIdOf({}, crypto),
    attempt: 1,
    index: 0,
    peers: [USER],
    controller: USER,
    statement: {},
  }
  const check: CheckStatement = () => {
    throw new RoostError('SIGNATURE_INVALID', 'bad signature')
  }
  expect(() =>
    verifyOrder(assignment, { self: USER, crypto }, { check, isCluster: false, frozenMsMax: 0, launcher: {} as never }),
  ).toThrow('bad signature')
})
