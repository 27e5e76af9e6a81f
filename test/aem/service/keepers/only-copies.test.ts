import { expect, test } from 'vitest'
import { OnlyCopies } from '../../../../aem/service/keepers/index.ts'
import { RoostError } from '../../../../overlay/index.ts'

interface Situation {
  readonly keepers?: string[]
  readonly state?: string
  readonly units?: object[]
  readonly targets?: string[]
  readonly error?: 'JOB_NOT_FOUND' | 'GROUP_UNREACHABLE'
}

test.each<[string, Situation, 'goes' | 'waits' | 'is refused']>([
  ['another keeper is up', { keepers: ['self', 'up'] }, 'goes'],
  ['the job has ended', { state: 'done' }, 'goes'],
  ['the job was never accepted', { error: 'JOB_NOT_FOUND' }, 'goes'],
  ['another machine can take the inputs', { targets: ['up'] }, 'waits'],
  ['the job runs here', { units: [{ node: 'self', state: 'running' }] }, 'waits'],
  ['the job has no controller', { error: 'GROUP_UNREACHABLE' }, 'waits'],
  ['no other machine may have the inputs', {}, 'is refused'],
  ['the other keeper is down', { keepers: ['self', 'down'] }, 'is refused'],
])('if %s (%j), a keeper that wants to leave %s', async (_, { error, targets = [], ...job }, outcome) => {
  const look = async () =>
    error ? Promise.reject(new RoostError(error, 'no')) : { state: 'queued', keepers: ['self'], units: [], ...job }
  const { pendingCount, losses } = await new OnlyCopies({
    self: 'self',
    ports: {
      nodes: new Map([['up', { state: 'alive', attributes: {} }]]),
      isNodeRemoved: () => false,
      isNodeLeaving: () => false,
    },
    sweep: { jobIds: ['job'] },
    view: () => undefined,
    remoteJobs: { look },
    keptJobs: { describe: async () => ({}) },
    choice: { targetsFor: async () => ({ targets }) },
    inputKeeper: { isCopying: false },
  } as never).status({ isDryRun: false })
  expect([pendingCount, losses.length]).toEqual([Number(outcome === 'waits'), Number(outcome === 'is refused')])
})
