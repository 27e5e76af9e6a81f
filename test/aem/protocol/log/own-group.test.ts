import { expect, test } from 'vitest'
import { OwnLogGroup, rankByAge } from '../../../../aem/protocol/log/own-group.ts'
import { LOG_GROUP_KIND } from '../../../../aem/protocol/log/group.ts'
import { seededRng } from '../../../../overlay/index.ts'

test('prefers replicas from the older half of the nodes', () => {
  const nodes = [5, 1, 4, 2, 6, 3].map((sinceMs) => ({ id: `n${sinceMs}`, sinceMs }))
  const rng = seededRng(1)
  const choose = (count: number) =>
    rankByAge(nodes as never, rng)
      .slice(0, count)
      .map(({ id }) => id)
  const chosen = Array.from({ length: 50 }, () => choose(2))
  expect(new Set(chosen.flat())).toEqual(new Set(['n1', 'n2', 'n3']))
  const four = choose(4)
  expect(four.slice(0, 3).toSorted()).toEqual(['n1', 'n2', 'n3'])
  expect(new Set(four).size).toBe(4)
})

/** Builds a group of `home`, `a` and the long-dead `b`. Added nodes stay learners until the test promotes them. */
function groupWithSlowSpare(isAllUp = false, zones: Record<string, string> = {}) {
  const runtime = { self: 'home', nowMs: 120_000, rng: seededRng(1), crypto: { sign: () => new Uint8Array(64) } }
  const all = ['a', 'b', 'spare'].map((id) => ({
    id,
    state: id === 'b' && !isAllUp ? 'dead' : 'alive',
    sinceMs: 0,
    attributes: { Zone: zones[id] },
  }))
  const home = { id: 'home', state: 'alive', sinceMs: 0, attributes: {} }
  const configuration = { voters: ['home', 'a', 'b'].map((peer) => ({ peer })), learners: [] as string[] }
  const head = { mandate: { holders: ['home', 'a', 'b'] } }
  const changes: string[] = []
  const client = {
    execute: async ({ mandate: delegation }: typeof head) => void (head.mandate = delegation),
    async change(action: string, peer: string) {
      changes.push(`${action} ${peer}`)
      configuration.voters = configuration.voters.filter((voter) => voter.peer !== peer)
      configuration.learners = action === 'add' ? [peer] : []
      if (action === 'add') throw new Error('not in time')
    },
  }
  const host = {
    self: 'home',
    runtime,
    nodes: { list: () => all, get: (id: string) => [home, ...all].find((node) => node.id === id) },
    groups: { list: () => [{ kind: LOG_GROUP_KIND, name: 'job-log', role: 'leader', configuration }] },
    log: { info: () => {} },
  }
  const jobLog = new OwnLogGroup({
    host,
    name: 'job-log',
    copiesCount: 3,
    client: () => client,
    head: () => head,
  } as never)
  return {
    changes,
    letIn: () => configuration.voters.push(...configuration.learners.splice(0).map((peer) => ({ peer }))),
    /** Advances the clock, runs a repair, and returns the voters and learners. */
    async repairAfter(passedMs: number): Promise<readonly string[]> {
      runtime.nowMs += passedMs
      await jobLog.repair().catch(() => {})
      return [configuration.voters.map(({ peer }) => peer).join(), configuration.learners.join()]
    },
  }
}

test('no voter is removed for an unpromoted learner, and a stuck learner is dropped', async () => {
  const { repairAfter, changes } = groupWithSlowSpare()
  await repairAfter(0)
  expect(await repairAfter(1_000)).toEqual(['home,a,b', 'spare'])
  expect(await repairAfter(9 * 60_000)).toEqual(['home,a,b', 'spare'])
  // There is no other candidate, so the same node is tried again.
  await repairAfter(2 * 60_000)
  expect(changes).toEqual(['add spare', 'remove spare', 'add spare'])
})

test('a log whose replicas share a zone moves one to another zone', async () => {
  const { repairAfter, letIn } = groupWithSlowSpare(true, { a: 'room-1', b: 'room-1', spare: 'room-2' })
  await repairAfter(0)
  letIn()
  expect(await repairAfter(1_000)).toEqual(['home,b,spare', ''])
})
