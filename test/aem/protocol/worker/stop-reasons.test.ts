import { expect, test } from 'vitest'
import { describeExit, type UnitExit } from '../../../../aem/protocol/index.ts'
import { explainStop, OVERDUE, OWNER_REMOVED } from '../../../../aem/protocol/worker/stop-reasons.ts'
import type { UnitRecord } from '../../../../aem/protocol/worker/unit-record.ts'

const SUCCESS: UnitExit = { kind: 'exited', code: 0 }
const by = (signal: string): UnitExit => ({ kind: 'signalled', signal })
const WARNED = { limits: { timeMs: 60_000 }, signal: { name: 'USR1' } }

test.each([
  [{ status: { stopping: OVERDUE } }, SUCCESS, /^stopped: it is past its time limit/],
  [{ status: { stopping: OWNER_REMOVED } }, SUCCESS, /^ended by signal TERM: its owner may no longer/],
  [{ lastSignal: 'KILL' }, by('KILL'), /roost job signal/],
  [{ order: WARNED }, by('USR1'), /warning of its time limit/],
  [{ order: { checkpoint: { signal: 'USR2' } } }, by('USR2'), /at checkpoints/],
  [{ order: { console: 'pipe' } }, by('HUP'), /connection to `roost run` was lost/],
  [{ order: WARNED, lastSignal: 'HUP' }, by('SEGV'), /^ended by signal SEGV$/],
  [{ status: { stopping: 'cancelled' }, lastSignal: 'TERM' }, by('TERM'), /^ended by signal TERM$/],
  [{ lastSignal: 'USR1' }, SUCCESS, /^exited with 0$/],
])('a unit with %j that ends as %j reads %s', (fields, exit, text) => {
  const unit = { status: {}, order: {}, ...fields } as UnitRecord
  expect(describeExit(explainStop(unit, exit))).toMatch(text)
})
