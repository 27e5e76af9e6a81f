import { unitIdOf, type UnitOrder } from '../../aem/protocol/index.ts'

const JOB = '0'.repeat(26)

/** Builds a unit order that belongs to no real job. `number` must be unique among the started units. */
export function orderOf(number: number, run: UnitOrder['run'], changes: Partial<UnitOrder> = {}): UnitOrder {
  return {
    unitId: unitIdOf(JOB, number, 0),
    jobId: JOB,
    name: 'bench',
    index: 0,
    count: 1,
    attempt: number,
    run,
    env: {},
    cores: 1,
    limits: {},
    inputs: [],
    outputs: [],
    controller: 'bench',
    owner: 'bench',
    peers: ['bench'],
    ...changes,
  }
}
