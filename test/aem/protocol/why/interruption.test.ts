import { expect, test } from 'vitest'
import { describeWait } from '../../../../aem/protocol/controller/patience.ts'
import {
  findInterruption,
  findUnitInterruption,
  readDescription,
  type JobView,
  stateText,
  type ObservedJob,
  type Observer,
} from '../../../../aem/protocol/index.ts'

const UNIT = { index: 0, state: 'running', node: 'a', unitId: 'u', leaseMs: 30_000 }
const SERVER = { name: 'server', state: 'alive', attributes: {} } as const

function shown(job: Partial<ObservedJob>, observer: Partial<Observer> = {}): string {
  const found = findInterruption(
    { owner: 'ann', reason: 'logged', units: [UNIT], ...job },
    { wallMs: 1_000, nodeOf: () => SERVER, isFrozen: () => false, ...observer },
  )
  return stateText({ state: 'running', ...found })
}

test('a silent unit is out of contact until its lease ends, and then frozen', () => {
  expect(shown({})).toBe('running')
  expect(shown({}, { nodeOf: () => ({ ...SERVER, state: 'dead' }) })).toBe('running, out of contact')
  expect(shown({ silences: [{ unit: 0, frozenAtMs: 1_001 }] })).toBe('running, out of contact')
  expect(shown({ silences: [{ unit: 0, frozenAtMs: 1_000 }] })).toBe('frozen')
})

test('a silence without an end was logged before 0.4, or of a unit that never freezes', () => {
  expect(shown({ silences: [{ unit: 0 }] })).toBe('frozen')
  expect(shown({ silences: [{ unit: 0 }], units: [{ ...UNIT, leaseMs: undefined }] })).toBe('running, out of contact')
})

test('a worker knows that its unit is frozen, whatever the log says', () => {
  expect(shown({}, { isFrozen: () => true })).toBe('frozen')
  expect(shown({ units: [{ ...UNIT, state: 'exited' }] }, { isFrozen: () => true })).toBe('running')
})

test('a unit on a machine that its owner has paused is suspended', () => {
  const attributes = { Maintenance: 'paused by its owner' }
  expect(shown({}, { nodeOf: () => ({ ...SERVER, attributes }) })).toBe('suspended')
})

test('the end of a lease is logged as a bound, which stays true after it has passed', () => {
  const view = { id: 'job', description: readDescription({ run: 'true' }) } as JobView
  const reason = describeWait(view, 'server', 0, { type: 'running', frozenMs: 60_000 })
  expect(reason).toMatch(/; the job is frozen there by 1970-01-01.00:01.* at the latest;/)
  const job = { owner: 'ann', reason, units: [UNIT], silences: [{ unit: 0, frozenAtMs: 60_000 }] }
  const found = findInterruption(job, { wallMs: 60_000, nodeOf: () => SERVER, isFrozen: () => false })
  expect(found).toEqual({ interruption: 'frozen', reason })
})

test('each unit has its own interruption', () => {
  const units = ['a', 'b', 'c'].map((node, index) => ({ ...UNIT, index, node }))
  const job = { owner: 'ann', reason: 'logged', units, silences: [{ unit: 2, frozenAtMs: 0 }] }
  const nodeOf: Observer['nodeOf'] = (id) => ({ ...SERVER, state: id === 'a' ? 'alive' : 'dead' })
  const found = units.map((unit) => findUnitInterruption(job, unit, { wallMs: 1, nodeOf, isFrozen: () => false }))
  expect(found.map((one) => one?.interruption)).toEqual([undefined, 'out-of-contact', 'frozen'])
  expect(shown(job, { nodeOf })).toBe('frozen')
})

test('a request that has yet to take effect is the status, and a cancellation comes first', () => {
  const suspending = { isOn: true }
  expect(stateText({ state: 'running', suspending, interruption: 'out-of-contact' })).toBe('suspending, out of contact')
  expect(stateText({ state: 'suspended', suspending: { isOn: false } })).toBe('resuming')
  expect(stateText({ state: 'running', suspending, cancelling: {} })).toBe('cancelling')
})
