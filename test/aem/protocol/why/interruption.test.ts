import { expect, test } from 'vitest'
import { findInterruption, stateText, type ObservedJob, type Observer } from '../../../../aem/protocol/index.ts'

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
