import { describe, expect, test } from 'vitest'
import { accept, complete } from '../../../clients/web/pages/machines/completion.ts'
import { labelChange, labelRows, offerChange } from '../../../clients/web/pages/machines/forms.ts'
import { usageOf } from '../../../clients/web/pages/machines/usage.ts'
import { findingsOf } from '../../../clients/web/pages/overview/findings.ts'

const attribute = (name: string, kind: string, ...literals: string[]) => ({
  name,
  kind,
  values: literals.map((literal) => ({ literal, count: 1 })),
})
const VOCABULARY = {
  attributes: [
    attribute('FreeCores', 'integer', '2'),
    attribute('Cores', 'integer', '8'),
    attribute('Site', 'text', '"lyon"', '"new york"'),
    attribute('Software', 'set', '"gcc"'),
  ],
  functions: ['regexp'],
}

test.each([
  ['cor^', 'Cores ^'],
  ['Cores ^', 'Cores >= ^'],
  ['Cores >= ^', 'Cores >= 8 ^'],
  ['Cores >= 8 ^', 'Cores >= 8 && ^'],
  ['Cores>8&&si^', 'Cores>8&&Site ^'],
  ['site == ly^', 'site == "lyon" ^'],
  ['Site == "new y^', 'Site == "new york" ^'],
  ['(Site == "l^x") && true', '(Site == "lyon"^) && true'],
  ['Site == "l^ && Os == "linux"', 'Site == "lyon" ^&& Os == "linux"'],
  ['Fr^xx > 1', 'FreeCores ^> 1'],
  ['gcc^', 'member("gcc", Software) ^'],
  ['member(^', 'member("gcc", Software) ^'],
  ['reg^', 'regexp(^'],
  ['Site == "lyon"^', undefined],
  ['lab-c^', undefined],
  ['Cores^', 'Cores ^'],
  ['Cores > 8^', undefined],
  ['lab ^', undefined],
])('completes %s to %s', (marked, expected) => {
  const typed = marked.replace('^', '')
  const completion = complete(typed, marked.indexOf('^'), VOCABULARY)
  const result = completion.suggestions[0] && accept(typed, completion, completion.suggestions[0])
  expect(result && `${result.text.slice(0, result.caret)}^${result.text.slice(result.caret)}`).toBe(expected)
})

describe('the forms', () => {
  test('send only the labels that were edited, with their types', () => {
    const before = { old: 1, python: '3.10', tags: ['a,b'] }
    const added = Object.entries({ Zone: '1', ' rack ': '7', '': '' }).map(([name, text]) => ({ name, text }))
    expect(labelRows(before)[1]?.text).toBe('"3.10"')
    expect(labelChange(before, [...labelRows(before).slice(1), ...added])).toEqual({
      set: { Zone: '1', rack: 7 },
      remove: ['old'],
    })
    expect(labelChange({}, labelRows({ racks: ['a,b', 'c'] })).set).toEqual({ racks: ['a,b', 'c'] })
    expect(() => labelChange({}, labelRows({ a: 1, A: 2 }))).toThrow('twice')
    expect(() => labelChange({}, labelRows({ '': 1 }))).toThrow('needs a name')
  })

  test('read limits with their units, and remove empty ones', () => {
    expect(offerChange({ cores: '0', memoryBytes: '1.5 GiB', diskBytes: ' ', when: 'always' })).toEqual({
      cores: 0,
      memoryBytes: 1.5 * 2 ** 30,
      diskBytes: null,
      when: null,
    })
    expect(() => offerChange({ memoryBytes: '4' })).toThrow('only 4 bytes')
    expect(() => offerChange({ gpus: '1.5' })).toThrow('whole number')
  })
})

test('usage leaves out dead machines, and counts a shared GPU once', () => {
  const unit = { cores: 2, reading: { cores: 0.5 }, gpus: [{ id: '0' }] }
  const machines = ['alive', 'dead'].map((state) => ({ id: state, state, cores: 8, gpus: 2 }))
  const samples = machines.map(({ id }) => ({ id, units: [unit, unit], gpus: [{ id: '0', utilizationPercent: 50 }] }))
  expect(usageOf(machines as never, samples as never)).toMatchObject({
    cores: { lent: 8, reserved: 4, used: 1 },
    gpus: { lent: 2, reserved: 1, used: 0.5 },
  })
})

describe('what needs attention', () => {
  const nowMs = 100_000_000
  const titles = (sources: object): string[] =>
    findingsOf({ machines: [], jobs: [], alerts: undefined, doctor: undefined, ...sources }, nowMs).map(
      ({ title }) => title,
    )

  test('includes recent failures and long waits, but not jobs that wait on purpose', () => {
    const jobs = [
      { name: 'recent', state: 'timeout', endedAtMs: nowMs },
      { name: 'old', state: 'failed', endedAtMs: 1 },
      { name: 'stuck', reason: '', state: 'queued', submittedAtMs: nowMs - 600_000 },
      { name: 'new', state: 'queued', reason: '', submittedAtMs: 0, waitingSinceMs: nowMs },
      { name: 'later', state: 'queued', reason: 'starts after job 7m2k is done', submittedAtMs: 0 },
      { name: 'held', state: 'held', submittedAtMs: 0 },
      { name: 'slow', state: 'running', reason: 'no CPU', interruption: 'starved', status: 'starved' },
      { name: 'paused', state: 'running', reason: '', interruption: 'suspended' },
    ]
    expect(titles({ jobs })).toEqual([
      'slow is starved',
      expect.stringContaining('stuck is still waiting'),
      'recent failed',
    ])
  })

  test('puts faults first, then stalled work, and set-up advice last', () => {
    const checks = [
      { name: 'backup', state: 'warning', detail: 'none yet' },
      { name: 'disk', state: 'failed', detail: 'full' },
    ]
    const jobs = [
      { name: 'broken', state: 'failed', endedAtMs: nowMs },
      { name: 'stuck', state: 'queued', reason: '', submittedAtMs: 0 },
      { name: 'cold', state: 'running', interruption: 'frozen', status: 'frozen', reason: '' },
      { name: 'paused', state: 'running', interruption: 'suspended', reason: '' },
    ]
    expect(titles({ jobs, doctor: { machine: 'a', checks } })).toEqual([
      'Disk (a): full',
      'cold is frozen',
      expect.stringContaining('stuck is still waiting'),
      'broken failed',
      'Backup (a): none yet',
    ])
  })

  test('names a dead machine once, puts it first, and merges many', () => {
    const machines = ['a', 'b', 'c', 'd'].map((id) => ({ id, name: id, state: 'dead' }))
    const alert = { ruleId: 'machine-gone', subjectId: 'a', state: 'firing', summary: 'a is gone', values: {} }
    const alerts = { alerts: [alert, { ...alert, subjectId: 'b', state: 'pending' }], deliveries: [] }
    expect(titles({ machines: machines.slice(0, 2), alerts })).toEqual(['b is down', 'a is gone'])
    expect(titles({ machines: [...machines, { state: 'left' }] })).toEqual(['4 machines are down'])
  })

  test('has one row for a dead machine and all its effects, and one for a full disk', () => {
    const firing = (ruleId: string, subject: string) => ({
      ruleId,
      subject,
      subjectId: subject,
      state: 'firing',
      summary: ruleId,
      values: {},
    })
    const checks = [
      { name: 'quorum', state: 'failed', detail: 'volume home: no quorum without the replicas on lab-1' },
      { name: 'peers', state: 'failed', detail: 'cannot reach any other node' },
      { name: 'volume home', state: 'warning', detail: '3 of 9 objects have fewer than 2 copies' },
      { name: 'disk', state: 'failed', detail: 'full' },
    ]
    const sources = {
      machines: [{ id: 'id-1', name: 'lab-1', state: 'dead' }],
      alerts: { alerts: [firing('volume-copies', 'home'), firing('disk-full', 'desk')], deliveries: [] },
      doctor: { machine: 'desk', checks },
      jobs: [
        { id: '1', state: 'lost', nodes: ['id-1'], endedAtMs: nowMs },
        ...['2', '3'].map((id) => ({ id, state: 'queued', reason: 'lab-10 is busy', submittedAtMs: 0 })),
      ],
    }
    expect(findingsOf(sources as never, nowMs)).toMatchObject([
      { title: 'lab-1 is down', related: { length: 5 } },
      { title: 'disk-full', tone: 'danger', related: { length: 1 } },
      { detail: 'lab-10 is busy', related: { length: 1 } },
    ])
  })

  test('includes failed checks and undelivered notifications', () => {
    const doctor = { machine: 'a', checks: [{ state: 'ok' }, { name: 'disk', state: 'failed', detail: 'full' }] }
    const deliveries = ['sent', 'retrying', 'failed'].map((state) => ({ state, to: 'mail' }))
    expect(titles({ doctor, alerts: { alerts: [], deliveries } })).toEqual([
      'Disk (a): full',
      '2 notifications not delivered to mail',
    ])
  })
})
