import { expect, test } from 'vitest'
import { RemoteJobs } from '../../../../aem/service/peers/remote-jobs.ts'
import { RoostError } from '../../../../overlay/index.ts'

test.each([
  ['PEER_UNREACHABLE', 'STATEMENT_STALE', 'PEER_UNREACHABLE'],
  ['CONNECTION_LOST', 'STATEMENT_STALE', 'CONNECTION_LOST'],
  ['CALL_TIMEOUT', 'STATEMENT_STALE', 'CALL_TIMEOUT'],
  ['JOB_NOT_FOUND', 'STATEMENT_STALE', 'STATEMENT_STALE'],
  ['CONTROLLER_SUPERSEDED', 'STATEMENT_STALE', 'STATEMENT_STALE'],
  ['CONNECTION_LOST', 'CONFLICT', 'CONFLICT'],
] as const)('a request that fails with %s and then with %s reports %s', async (first, second, code) => {
  const errors = [new RoostError(first, 'first'), new RoostError(second, 'second')]
  const controllers = {
    resolve: async () => ({ controller: 'n1' }),
    forget() {},
    ask: () => Promise.reject(errors.shift()),
  }
  const jobs = new RemoteJobs({ controllers } as any)
  await expect(jobs.ask('0'.repeat(26) as any, '/jobs/signal', { method: 'POST' })).rejects.toMatchObject({ code })
  expect(errors).toEqual([])
})
