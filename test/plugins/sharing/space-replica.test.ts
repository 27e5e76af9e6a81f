import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { COMMAND_WEIGHT_MAX, GENERATION_STRIDE, weigh } from '../../../overlay/index.ts'
import {
  HISTORY_COUNT_MAX,
  PERSONAL_GROUP,
  VALUE_BYTES_MAX,
  type ReplyOf,
  type SpaceCommand,
  type Write,
} from '../../../plugins/sharing/protocol/index.ts'
import { spaceReply } from '../../../plugins/sharing/protocol/messages.ts'
import { spaceInspector } from '../../../plugins/sharing/protocol/space-host.ts'
import { SpaceReplica } from '../../../plugins/sharing/protocol/space-replica.ts'
import { Permissions } from '../../../plugins/sharing/service/permissions.ts'

const by = '12D3KooWFakeNodeNodeNodeNodeNodeNodeNodeNodeNodeNode'
const failsWith = (code: string) => expect.objectContaining({ code })

function openSpace() {
  const replica = spaceInspector.blank()
  const context = { index: 1, atMs: 0, peer: by }
  const apply = (command: SpaceCommand) => replica.apply(replica.command(command, ''), context) as ReplyOf<'outcome'>
  apply({ type: 'create', by, others: 'none', isOwned: true })
  return {
    replica,
    context,
    apply,
    write: (...writes: Write[]) => apply({ type: 'transact', by, conditions: [], writes }),
    publish: (json: string) => apply({ type: 'publish', by, wallMs: 0, topic: 't', messages: [json] }),
    history: (after: number, type: 'topic' | 'prefix' = 'prefix') =>
      replica.read(
        { type: 'history', by, after, filter: { type, name: type === 'topic' ? 't' : '' } },
        by,
      ) as ReplyOf<'history'>,
  }
}

test('a replica that is restored from a snapshot continues like the original', () => {
  const step = fc.record({
    kind: fc.nat(3),
    key: fc.constantFrom('a', 'b', 'c'),
    ttlMs: fc.integer({ min: 1, max: 6 }),
  })
  fc.assert(
    fc.property(fc.array(step), fc.array(step), (before, after) => {
      const [original, copy] = [openSpace(), openSpace()]
      const play = ({ context, write, publish }: typeof original, steps: typeof before): void => {
        for (const { kind, key, ttlMs } of steps) {
          context.atMs++
          if (kind === 0) publish('0')
          else
            write(kind === 1 ? { type: 'delete', key } : { type: 'put', key, json: '1', ...(kind === 2 && { ttlMs }) })
        }
      }
      play(original, before)
      Array.from(original.replica.snapshot(), copy.replica.restore())
      copy.context.atMs = original.context.atMs
      for (const space of [original, copy]) play(space, after)
      expect([...copy.replica.snapshot()]).toEqual([...original.replica.snapshot()])
      expect(copy.replica.read({ type: 'info' }, by)).toEqual(original.replica.read({ type: 'info' }, by))
    }),
  )
})

test('format 1 keeps its commands and snapshots', () => {
  const { replica, write, publish } = openSpace()
  write({ type: 'put', key: 'a', json: '1', ttlMs: 5 })
  publish('"m"')
  const settings = { others: 'none', owner: by }
  expect([...replica.snapshot()]).toEqual([
    { type: 'head', settings, revision: 3, atMs: 0, generationEnds: [], trimmedChanges: 1, trimmedMessages: 1 },
    { type: 'objects', rows: [['a', { json: '1', version: 2, deadlineMs: 5 }]] },
    {
      type: 'changes',
      rows: [['0000000000000002', { type: 'change', revision: 2, changes: [{ type: 'put', key: 'a', json: '1' }] }]],
    },
    {
      type: 'messages',
      rows: [['0000000000000003', { type: 'message', revision: 3, by, wallMs: 0, topic: 't', json: '"m"' }]],
    },
  ])
})

test('a renewal keeps the version, and fails with its whole transaction once the object has expired', () => {
  const { replica, context, write } = openSpace()
  const { revision } = write({ type: 'put', key: 'a', json: '1', ttlMs: 10 })
  context.atMs = 9
  write({ type: 'renew', key: 'a', ttlMs: 10 })
  expect(replica.state.objects.get('a')).toMatchObject({ version: revision, deadlineMs: 19 })
  context.atMs = 19
  expect(() => write({ type: 'put', key: 'b', json: '1' }, { type: 'renew', key: 'a', ttlMs: 10 })).toThrow(
    failsWith('KEY_NOT_FOUND'),
  )
  expect(replica.state.objects.size).toBe(0)
})

test('a subscriber that falls behind gets an error, and watchers are not affected', () => {
  const { write, publish, history } = openSpace()
  const { revision } = write({ type: 'put', key: 'a', json: '1' })
  for (let count = 0; count <= HISTORY_COUNT_MAX; count++) publish(`${count}`)
  expect(() => history(revision, 'topic')).toThrow(failsWith('HISTORY_TRIMMED'))
  for (const after of [0, revision + 1]) expect(history(after, 'topic').entries[0]).toMatchObject({ json: '1' })
  expect(history(revision - 1).entries).toHaveLength(1)
})

test('a recovery reuses no revision, and refuses a watcher that has seen a lost one', () => {
  const { context, write, history } = openSpace()
  const { revision } = write({ type: 'put', key: 'a', json: '1' })
  context.index = GENERATION_STRIDE + 5
  expect(write({ type: 'put', key: 'a', json: '2' }).revision).toBeGreaterThan(GENERATION_STRIDE)
  expect(history(revision).entries).toHaveLength(1)
  expect(() => history(revision + 1)).toThrow(failsWith('HISTORY_TRIMMED'))
})

test('a full space refuses to grow, and its largest replies fit into a message', () => {
  const { replica, context, apply, write, history } = openSpace()
  const json = '1'.repeat(VALUE_BYTES_MAX)
  const keyOf = (number: number): string => `${number}`.padEnd(256, '語')
  for (let number = 0; number < 1_300; number++)
    replica.state.objects.set(keyOf(number), { json, version: 1, ...(number < 100 && { deadlineMs: 1 }) })
  expect(() => {
    for (let number = 1_300; number < 1_400; number++) write({ type: 'put', key: keyOf(number), json, ttlMs: 1 })
  }).toThrow(failsWith('SPACE_FULL'))
  const { revision } = write({ type: 'put', key: 'new', json }, { type: 'delete', key: keyOf(0) })
  const known = Array.from({ length: 128 }, (_, number) => ({ key: keyOf(number), version: 0 }))
  const replies = [
    replica.read({ type: 'get', by, known }, by),
    replica.read({ type: 'list', by, prefix: '', count: 9 }, by),
  ]
  context.atMs = 1
  apply({ type: 'tick' })
  for (const reply of [...replies, history(0), history(revision)])
    expect(weigh(spaceReply({ ...reply, leader: by }, ''))).toBeLessThan(COMMAND_WEIGHT_MAX)
})

test.each(['{', '['.repeat(9_000) + ']'.repeat(9_000)])(
  'the leader refuses a value that readers could not parse (%#)',
  (json) => {
    const command = { type: 'publish', by, wallMs: 0, topic: 't', messages: [json] } as const
    expect(() => openSpace().replica.admit(command, by)).toThrow(failsWith('USAGE'))
  },
)

describe('personal spaces', () => {
  const [heir, stranger] = [by.replace('Fake', 'Heir'), by.replace('Fake', 'Nosy')]
  const trust = { members: { get: () => ({}), sponsorOf() {} }, handovers: () => new Map([[by, { heir }]]) }
  const permissions = new Permissions({ trust, policy: { authorize() {} } } as never)
  const openGroup = (): SpaceReplica =>
    new SpaceReplica(
      { group: PERSONAL_GROUP },
      {
        runtime: { self: by, nowMs: 0 },
        group() {},
        onApplied() {},
        authorize: (...all) => permissions.authorize(...all),
      },
    )
  const run = (group: SpaceReplica, member: string, request: SpaceCommand): void => {
    const command = group.command({ type: 'personal', member, request }, '')
    group.admit(command, by)
    group.apply(command, { index: 1, atMs: 0, peer: by })
  }
  const create = (member: string) => ({ type: 'create', by: member, others: 'none', isOwned: true }) as const
  const list = (group: SpaceReplica, member: string, reader = member) =>
    group.read({ type: 'personal', member, request: { type: 'list', by: reader, prefix: '', count: 9 } }, by)

  test('stay apart in a snapshot, and open only to their member and an heir', () => {
    const [group, copy] = [openGroup(), openGroup()]
    for (const [at, member] of [by, stranger].entries()) {
      run(group, member, create(member))
      run(group, member, {
        type: 'transact',
        by: member,
        conditions: [],
        writes: [{ type: 'put', key: 'a', json: `${at}` }],
      })
    }
    run(copy, heir, create(heir))
    Array.from(group.snapshot(), copy.restore())
    expect([...copy.snapshot()]).toEqual([...group.snapshot()])
    expect([list(copy, by), list(copy, stranger), list(copy, by, heir)]).toMatchObject(
      ['0', '1', '0'].map((json) => ({ objects: [{ json }] })),
    )
    expect(() => list(copy, by, stranger)).toThrow(failsWith('DENIED'))
    expect(spaceInspector.files(copy, 0)).toContainEqual(expect.objectContaining({ path: [by, 'objects.jsonl'] }))
  })

  test('cannot be created by another member, and neither can a space with the name of their group', () => {
    expect(() => run(openGroup(), by, create(stranger))).toThrow(failsWith('DENIED'))
    expect(() => openGroup().admit(create(stranger), by)).toThrow(failsWith('DENIED'))
  })
})
