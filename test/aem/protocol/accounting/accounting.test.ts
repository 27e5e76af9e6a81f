import { expect, test } from 'vitest'
import type { UsageRecord } from '../../../../aem/protocol/index.ts'
import { JobGrid } from '../job-grid.ts'

test('a usage record is accepted only from, and with the signature of, the node that ran the unit', async () => {
  const grid = new JobGrid({ seed: 3, machineCount: 3, cores: 4 })
  await grid.sim.run(100)
  const [origin, node, attacker] = grid.ids as [string, string, string]
  const id = grid.submit(origin, { run: 'exit 0 after 60', nodes: 3 })
  await grid.sim.run(60_000)
  const ledger = grid.machines.get(origin)!.ledger
  expect([...ledger.keys()].toSorted()).toEqual([`${id}.1.0`, `${id}.1.1`, `${id}.1.2`])
  const record = [...ledger.values()].find((one) => one.node === node)!
  const inflated = { ...record, unitId: `${id}.2.0`, usage: { userMs: 3_600_000 } }
  const sendRecord = (from: string, of: UsageRecord) =>
    grid.services
      .get(origin)!
      .answer(from, { type: 'unit-report', unitId: of.unitId, home: origin, events: [], record: of })
  // Report another node's record, an altered record, and a record with a false node and owner.
  await sendRecord(attacker, record)
  await sendRecord(node, inflated)
  await sendRecord(attacker, { ...inflated, node: attacker, owner: attacker })
  expect(ledger.size).toBe(3)
  expect(grid.errors.filter((error) => error.includes('invalid usage record'))).toHaveLength(3)
})
