import { expect, test } from 'vitest'
import { CheckpointCopies, keeperChoiceOf } from '../../../../aem/protocol/custody/checkpoint-copies.ts'
import { planCustody, standingOf } from '../../../../aem/protocol/custody/index.ts'
import { JOB_PLUGIN_ATTRIBUTES, readDescription, type JobView } from '../../../../aem/protocol/index.ts'
import { withKeepers } from '../../../../aem/protocol/model/checkpoint-events.ts'

const NAMES = ['origin', 'a', 'b', 'c', 'excluded']

/** Returns a grid whose nodes are all up, and a job with a checkpoint that was logged with these keepers. */
function start(keepers: string[]) {
  const [down, leaving] = [new Set<string>(), new Set<string>()]
  const get = (id: string) => ({
    id,
    state: down.has(id) ? 'dead' : 'alive',
    attributes: { ...JOB_PLUGIN_ATTRIBUTES, Name: id },
  })
  const ports = {
    nodes: { get, list: () => NAMES.map(get) },
    isNodeRemoved: () => false,
    isNodeLeaving: (id: string) => leaving.has(id),
    ownersOf: () => [],
    heirOf: () => undefined,
    replicasOf: () => ['origin', 'excluded', 'c'],
  } as never
  const view = {
    state: 'running',
    controller: 'origin',
    description: readDescription({ run: 'true', checkpoint: true, where: 'Name != "excluded"' }),
    inputs: [],
    checkpoints: { kept: [{ number: 1, keepers }] },
  } as unknown as JobView
  return { down, leaving, ports, view }
}

test('chooses keepers that are up and may read the job, and prefers those of the last checkpoint', async () => {
  const { down, ports, view } = start(['b'])
  const leadership = { origin: 'origin', epoch: 1, replicas: ['origin', 'excluded', 'c'] }
  const choose = keeperChoiceOf({ runtime: { wallMs: 0 } } as never, ports, leadership)
  expect(await choose(view, ['a'])).toEqual(['origin', 'b', 'c'])
  for (const node of ['origin', 'b', 'c']) down.add(node)
  expect(await choose(view, ['a'])).toEqual(['a'])
})

test.each([
  ['gives it to a keeper that missed it', { logged: 'a b', stored: 'a' }, 'a b', 'a b'],
  ['replaces a keeper that has no room', { logged: 'a b', stored: 'a', full: 'b' }, 'a c', 'a c'],
  ['releases a leaving keeper after a copy', { logged: 'a b', stored: 'a b', leaving: 'a' }, 'b c', 'a b c'],
  ['keeps a leaving one while no other has it', { logged: 'a b', stored: 'a', leaving: 'a', full: 'b c' }, 'a', 'a'],
  ['finds a copy that the log does not name', { logged: 'a', stored: 'c' }, 'a c', 'a c'],
])('a repair %s', async (_, setup: Record<string, string>, keepers, holders) => {
  const listOf = (key: string): string[] => setup[key]?.split(' ') ?? []
  const { leaving, ports, view } = start(listOf('logged'))
  for (const node of listOf('leaving')) leaving.add(node)
  const stored = new Set(listOf('stored'))
  const job = {
    view,
    async append(decide: (view: JobView) => { keepers: string[] } | undefined) {
      const event = decide(job.view)
      if (event) job.view = withKeepers(job.view, 1, event.keepers)
    },
  }
  const copies = new CheckpointCopies(job as never, {
    context: { sleep: async () => {}, onError() {} } as never,
    ports,
    keepers: {
      async copyCheckpoint({ from, to = from }) {
        if (!stored.has(from)) return 'lacking'
        if (listOf('full').includes(to)) throw new Error('no room')
        stored.add(to)
        return 'stored'
      },
    },
    plan: async (holding, refused) =>
      planCustody({ copiesCount: 2, isExpendable: false }, holding, {
        standingOf: (node) => standingOf(node, ports),
        candidates: ['a', 'b', 'c'].filter((node) => !refused.has(node)),
      }),
  })
  await copies.repair(0)
  const logged = job.view.checkpoints!.kept[0]!.keepers
  expect([logged.toSorted().join(' '), [...stored].sort().join(' ')]).toEqual([keepers, holders])
})
