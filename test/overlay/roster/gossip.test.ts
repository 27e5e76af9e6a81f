import { expect, test } from 'vitest'
import { revocationOf, Roster, ROSTER_ROUND_MS, RosterGossip, type RosterView } from '../../../overlay/index.ts'
import { Logs } from '../../../overlay/roster/logs.ts'
import { RosterView as View } from '../../../overlay/roster/view.ts'
import { RosterGrid, type RosterGridOptions } from '../../../sim/roster/index.ts'

const [ROGUE, GUEST, PUPPET, OFFLINE] = [25, 26, 27, 10]

/**
 * The founder revokes an admin during a partition. On the other side, that admin revokes the founder and admits a
 * puppet, both backdated. One node is down throughout.
 */
async function revokeUnderPartition(seed: number, planted: Partial<RosterGridOptions> = {}): Promise<void> {
  const grid = await RosterGrid.start({ seed, nodesCount: 40, dialsCount: 4, lossShare: 0, ...planted })
  const { simulation, ids, rosters } = grid
  const rogue = ids[ROGUE]!
  const settle = (rounds: number): Promise<void> => simulation.run(rounds * ROSTER_ROUND_MS)
  await grid.append(0, grid.admissionOf(ROGUE), grid.signer(0))
  const appointment = await grid.append(0, { type: 'appoint', member: rogue, name: 'rogue', key: rogue }, grid.founder)
  await settle(1)
  await grid.append(ROGUE, grid.admissionOf(GUEST), grid.signer(ROGUE))
  await settle(1)

  simulation.invariant(
    'a revoked key adds nobody',
    () => {
      const isBroken = rosters.some(({ view }) => view.revocations.has(rogue) && view.members.has(ids[PUPPET]!))
      return isBroken ? 'the puppet is a member' : undefined
    },
    { everyMs: 1_000 },
  )
  simulation.network.lossShare = 0.1
  simulation.crash(ids[OFFLINE]!)
  simulation.network.partition([ids.slice(0, 20), ids.slice(20)])
  await grid.append(0, revocationOf(rosters[0]!.view, [rogue]), grid.founder)
  await grid.append(ROGUE, grid.admissionOf(PUPPET), grid.signer(ROGUE), 0)
  await grid.append(ROGUE, revocationOf(rosters[ROGUE]!.view, [ids[0]!]), grid.signer(ROGUE, appointment), 0)
  await settle(5)
  expect(rosters[30]!.view.admins.map(({ member }) => member)).toEqual([rogue])

  simulation.network.heal()
  await settle(5)
  simulation.restart(ids[OFFLINE]!)
  await settle(10)
  for (const { view } of rosters.toSpliced(ROGUE, 1)) {
    simulation.require('every node learns of a revocation', view.standingOf('node', rogue) === 'revoked', 'one has not')
    expect(view.admins.map(({ member }) => member)).toEqual([ids[0]])
    expect(view.standingOf('member', ids[GUEST]!)).toBe('active')
  }
}

test.each([1, 2, 3, 4, 5])('a revocation prevails everywhere after a partition (seed %i)', (seed) =>
  revokeUnderPartition(seed),
)

test('catches gossip without anti-entropy', async () => {
  class Gossip extends RosterGossip {
    override wake(): void {}
  }
  await expect(revokeUnderPartition(1, { Gossip })).rejects.toThrow('every node learns of a revocation')
})

test('catches a roster that believes the dates in statements', async () => {
  class DatedLogs extends Logs {
    override read(log: string, heads?: readonly string[]) {
      const untilMs = Math.max(...super.read(log, heads).map(({ statement }) => statement.atMs))
      return super.read(log).filter(({ statement }) => statement.atMs <= untilMs)
    }
  }
  class DatedRoster extends Roster {
    override get view(): RosterView {
      const logs = new DatedLogs()
      for (const entry of this.entries) logs.add(entry)
      return new View(logs, this.authority)
    }
  }
  await expect(revokeUnderPartition(1, { createRoster: (options) => new DatedRoster(options) })).rejects.toThrow(
    'a revoked key adds nobody',
  )
})

test('a node that missed many pages catches up', async () => {
  const grid = await RosterGrid.start({ seed: 1, nodesCount: 5, dialsCount: 2, lossShare: 0 })
  grid.simulation.crash(grid.ids[2]!)
  for (let edition = 1; edition <= 12; edition++)
    await grid.append(0, { type: 'policy', edition, text: 'x'.repeat(60_000), replaces: [] }, grid.founder)
  await grid.simulation.run(ROSTER_ROUND_MS)
  grid.simulation.restart(grid.ids[2]!)
  await grid.simulation.run(2 * ROSTER_ROUND_MS)
  expect(grid.rosters.map(({ entries }) => entries.length)).toEqual([13, 13, 13, 13, 13])
})

test('an admission costs a few messages per node, however many neighbours each has', async () => {
  const grid = await RosterGrid.start({ seed: 1, nodesCount: 40, dialsCount: 30, lossShare: 0 })
  const sent = (): number => grid.simulation.counts.sent
  await grid.simulation.run(1_000)
  const before = sent()
  await grid.append(0, grid.admissionOf(GUEST), grid.signer(0))
  await grid.simulation.run(1_000)
  expect(sent() - before).toBeLessThan(40 * 10)
  expect(grid.rosters.every(({ view }) => view.members.has(grid.ids[GUEST]!))).toBe(true)
})
