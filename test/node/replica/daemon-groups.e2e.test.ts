import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import type { GroupState } from '../../../overlay/contract/index.ts'
import { Machine, until } from '../../support/machine.ts'
import type { Member } from '../../support/machines.ts'
import { notesGridOf } from '../../support/notes-grid.ts'

/** Tests replica groups on real daemons that are killed and restarted. */

const machines: Machine[] = []
let grid: Member[]
beforeAll(async () => {
  grid = await notesGridOf(3, machines)
})
afterAll(async () => {
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
  await Promise.all(machines.map((machine) => machine.end()))
})

async function create(at: Member, name: string, members: readonly Member[] = grid): Promise<string> {
  const { id } = await at.machine.ask('/notes/create', { name, members: members.map((member) => member.id) })
  await until('all are voters', async () => (await stateAt(at, name))?.configuration.voters.length === members.length)
  return id
}

function append(at: Member, name: string, text: string): Promise<any> {
  return at.machine.ask('/notes/execute', { name, command: { type: 'append', key: 'k', text }, timeoutMs: 20_000 })
}

function read(at: Member, name: string): Promise<any> {
  return at.machine.ask('/notes/read', { name, key: 'k', timeoutMs: 20_000 })
}

async function stateAt(member: Member, name: string): Promise<GroupState | undefined> {
  const { groups } = (await member.machine.ask('/notes/list', {})) as { groups: readonly GroupState[] }
  return groups.find((group) => group.name === name)
}

async function leaderOf(name: string): Promise<Member> {
  let leader: Member | undefined
  await until('a leader is elected', async () => {
    for (const member of grid)
      if ((await stateAt(member, name).catch(() => undefined))?.role === 'leader') leader = member
    return leader !== undefined
  })
  return leader!
}

async function restart(member: Member): Promise<void> {
  member.daemon = await member.machine.up()
}

describe('a group of three daemons', () => {
  test('is created by one node, joined by its members and reachable by name from any node', async () => {
    const [first, second, third] = grid as [Member, Member, Member]
    const id = await create(first, 'open')
    expect(id).toMatch(/^notes\.open\.[0-9a-f]{12}$/)
    expect(await append(first, 'open', 'a')).toEqual({ text: 'a' })
    expect(await append(second, 'open', 'b')).toEqual({ text: 'ab' })
    expect(await read(third, 'open')).toEqual({ text: 'ab' })
    // The leader publishes the group, and on a busy machine leadership may already have moved.
    await vi.waitFor(async () => {
      const { applications } = await second.machine.json('app', 'find', 'Name == "notes.open"')
      expect(applications).toMatchObject([{ publisher: (await leaderOf('open')).id, attributes: { GroupId: id } }])
    }, 20_000)
    // Groups are hidden from the default application search.
    expect((await second.machine.json('app', 'find')).applications).toEqual([])
    expect(await second.machine.ask('/notes/create', { name: 'open', members: [] })).toMatchObject({ code: 'CONFLICT' })
  })

  test('serves a non-member, but does not let it change the membership', async () => {
    const [first, second, third] = grid as [Member, Member, Member]
    await create(first, 'few', [first, second])
    expect(await append(third, 'few', 'x')).toEqual({ text: 'x' })
    const add = { name: 'few', action: 'add', peer: third.id }
    expect(await third.machine.ask('/notes/change', add)).toMatchObject({ code: 'DENIED' })
    expect(await second.machine.ask('/notes/change', add)).toEqual({})
    expect(await second.machine.ask('/notes/change', { ...add, action: 'remove' })).toEqual({})
    await until('it has closed it', async () => (await stateAt(third, 'few')) === undefined)
    expect(await read(third, 'few')).toEqual({ text: 'x' })
  })

  test('gives a definite error if it does not exist', async () => {
    const asked = { name: 'nowhere', command: { type: 'put', key: 'k', text: '' }, timeoutMs: 500 }
    expect(await grid[0]!.machine.ask('/notes/execute', asked)).toMatchObject({
      code: 'GROUP_UNREACHABLE',
      certain: true,
    })
  })

  test('survives the loss of its leader, which catches up after a restart', async () => {
    await create(grid[1]!, 'killed')
    const leader = await leaderOf('killed')
    const asking = grid.find((member) => member !== leader)!
    await append(asking, 'killed', '1')
    await leader.machine.kill(leader.daemon)
    expect(await append(asking, 'killed', '2')).toEqual({ text: '12' })
    await restart(leader)
    await until('it follows', async () => (await stateAt(leader, 'killed'))?.leader !== undefined)
    expect(await append(leader, 'killed', '3')).toEqual({ text: '123' })
  })

  test('keeps all acknowledged writes when every member is killed', async () => {
    await create(grid[0]!, 'whole')
    for (const text of ['a', 'b', 'c']) await append(grid[0]!, 'whole', text)
    await Promise.all(grid.map(({ machine, daemon }) => machine.kill(daemon)))
    await Promise.all(grid.map(restart))
    expect(await read(grid[1]!, 'whole')).toEqual({ text: 'abc' })
    expect(await append(grid[2]!, 'whole', 'd')).toEqual({ text: 'abcd' })
  })

  test('readmits a member that lost its log as an empty replica', async () => {
    await create(grid[0]!, 'lost')
    await append(grid[0]!, 'lost', 'a')
    const leader = await leaderOf('lost')
    const victim = grid.find((member) => member !== leader)!
    const before = (await stateAt(leader, 'lost'))!.configuration.voters
    await victim.machine.kill(victim.daemon)
    const folder = join(victim.machine.dataDir, 'groups')
    for (const name of readdirSync(folder).filter((file) => /\.(log|ldb)$/.test(file))) {
      const bytes = readFileSync(join(folder, name))
      writeFileSync(join(folder, name), bytes.fill(0x55, Math.floor(bytes.length / 4), Math.floor(bytes.length / 2)))
    }
    await restart(victim)
    await until('it is a voter again, with a new member id', async () => {
      const voterOf = (voters: typeof before) => voters.find(({ peer }) => peer === victim.id)
      const voter = voterOf((await stateAt(leader, 'lost'))?.configuration.voters ?? [])
      return voter !== undefined && voter.incarnation !== voterOf(before)!.incarnation
    })
    expect(readdirSync(victim.machine.dataDir).some((name) => name.startsWith('groups.damaged'))).toBe(true)
    expect(await append(victim, 'lost', 'b')).toEqual({ text: 'ab' })
  })

  test('transfers leadership on a graceful shutdown', async () => {
    await create(grid[0]!, 'handed')
    const leader = await leaderOf('handed')
    await leader.machine.kill(leader.daemon, 'SIGTERM')
    const next = await leaderOf('handed')
    expect(next).not.toBe(leader)
    expect(await append(next, 'handed', 'a')).toEqual({ text: 'a' })
    await restart(leader)
  })
})
