import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  CLEARANCE_MS,
  RESERVED_COUNT_MAX,
  RESERVED_MS_MAX,
  ReservationCalendar,
  type Present,
  type Reserved,
} from '../../../../aem/protocol/reservations/reservation-calendar.ts'
import { RESERVE_AHEAD_MS_MAX } from '../../../../aem/protocol/jobspec/span.ts'

const WALL_MS = 1_800_000_000_000
const MINUTE_MS = 60_000

/** Creates the calendar of a 4-core node whose clocks advance as they are read. */
function fourCores(present: Present[] = []) {
  let ms = 0
  const runtime = {
    get nowMs() {
      return ms + 0.01
    },
    get wallMs() {
      ms += 0.001
      return WALL_MS + ms
    },
  }
  const capacity = { cores: 4, memoryBytes: 1_000 }
  const calendar = new ReservationCalendar(runtime, { capacity, present: () => present, closures: () => [] })
  return { calendar, present, pass: (byMs: number) => void (ms += byMs), nowMs: () => ms }
}

let count = 0
function reserved(fromMs: number, forMs: number, cores: number, owner = 'ada'): Reserved {
  const span = { fromMs: WALL_MS + fromMs, untilMs: WALL_MS + fromMs + forMs }
  return { jobId: `job ${count++}`, owner, cores, memoryBytes: 0, span }
}

function keep(calendar: ReservationCalendar, one: Reserved): string | undefined {
  return calendar.hold(one.jobId, one, 1e9) ?? calendar.confirm(one.jobId, one)
}

const unit = (cores: number, endsByMs?: number): Present => ({
  unitId: `unit ${count++}`,
  cores,
  memoryBytes: 0,
  startedAtMs: 0,
  ...(endsByMs !== undefined && { endsByMs }),
})

describe('ReservationCalendar', () => {
  test('allows back-to-back reservations and reports the earliest free time', () => {
    const { calendar } = fourCores()
    expect(keep(calendar, reserved(MINUTE_MS, MINUTE_MS, 3))).toBeUndefined()
    const wanted = reserved(MINUTE_MS, 5_000, 2)
    expect(calendar.freeFrom(wanted)).toMatchObject({ atMs: WALL_MS + 2 * MINUTE_MS })
    expect(keep(calendar, wanted)).toContain('3 cores reserved from')
    expect(keep(calendar, reserved(2 * MINUTE_MS, MINUTE_MS, 4))).toBeUndefined()
    expect(keep(calendar, reserved(0, MINUTE_MS, 4))).toBeUndefined()
  })

  test('a tentative hold blocks other reservations but does not affect the earliest free time', () => {
    const { calendar, pass } = fourCores()
    calendar.hold('a', reserved(MINUTE_MS, MINUTE_MS, 4), 15_000)
    const wanted = reserved(MINUTE_MS, MINUTE_MS, 1)
    expect(calendar.freeFrom(wanted)).toEqual({ atMs: wanted.span.fromMs })
    expect(keep(calendar, wanted)).toContain('reserved')
    pass(15_001)
    expect(keep(calendar, wanted)).toBeUndefined()
  })

  test('backfills reserved cores only with units whose time limit ends early enough', () => {
    const { calendar } = fourCores()
    expect(keep(calendar, reserved(10 * MINUTE_MS, MINUTE_MS, 3))).toBeUndefined()
    const starts = (cores: number, limitMs?: number): boolean =>
      calendar.startBlocker({ cores, memoryBytes: 0, limitMs }) === undefined
    expect([starts(1), starts(2), starts(4, 9 * MINUTE_MS)]).toEqual([true, false, true])
    expect(starts(4, 10 * MINUTE_MS - CLEARANCE_MS + 1_000)).toBe(false)
  })

  test("limits the lead time, the number of reservations and each member's total", () => {
    const { calendar } = fourCores()
    expect(keep(calendar, reserved(RESERVE_AHEAD_MS_MAX + MINUTE_MS, 1, 1))).toContain('at most 30 days ahead')
    expect(keep(calendar, reserved(0, RESERVED_MS_MAX, 3))).toBeUndefined()
    expect(keep(calendar, reserved(RESERVED_MS_MAX, RESERVED_MS_MAX, 2))).toContain('limit per member')
    for (let other = 1; other < RESERVED_COUNT_MAX; other++)
      expect(keep(calendar, reserved(RESERVED_MS_MAX + other, 1, 1, `member ${other}`))).toBeUndefined()
    expect(keep(calendar, reserved(0, 1, 1, 'eve'))).toContain(`${RESERVED_COUNT_MAX} reservations`)
  })

  test('property: never overcommits', () => {
    const step = fc.record({
      kind: fc.constantFrom('reserve', 'start', 'start without limit', 'end'),
      cores: fc.integer({ min: 1, max: 4 }),
      inMs: fc.nat(600_000),
      forMs: fc.integer({ min: 1_000, max: 600_000 }),
      passMs: fc.nat(60_000),
    })
    fc.assert(
      fc.property(fc.array(step, { maxLength: 50 }), (steps) => {
        const { calendar, present, pass, nowMs } = fourCores()
        for (const { kind, cores, inMs, forMs, passMs } of steps) {
          pass(passMs)
          // Each unit ends at its time limit.
          const rest = present.filter(({ endsByMs = Infinity }) => endsByMs > nowMs())
          present.splice(0, present.length, ...rest)
          const limitMs = kind === 'start' ? forMs : undefined
          if (kind === 'reserve') keep(calendar, reserved(nowMs() + inMs, forMs, cores, `member ${count}`))
          else if (kind === 'end') present.shift()
          else {
            const free = present.reduce((left, one) => left - one.cores, 4)
            const isKept = calendar.startBlocker({ cores, memoryBytes: 0, limitMs }) !== undefined
            if (cores <= free && !isKept) present.push(unit(cores, limitMs && nowMs() + limitMs))
          }
          const wallMs = WALL_MS + nowMs()
          for (const atMs of [wallMs, ...calendar.list.map(({ span }) => span.fromMs)]) {
            if (atMs < wallMs) continue
            const taken = calendar.list.filter(({ span }) => span.fromMs <= atMs && atMs < span.untilMs)
            const still = present.filter(({ endsByMs = Infinity }) => WALL_MS + endsByMs > atMs)
            expect([...taken, ...still].reduce((sum, one) => sum + one.cores, 0)).toBeLessThanOrEqual(4)
          }
        }
      }),
    )
  })
})

test("a unit in a reservation without memory takes spare memory, but never another reservation's", () => {
  const running = { unitId: 'u', cores: 1, memoryBytes: 300, startedAtMs: 0, within: 'course' }
  const node = { capacity: { cores: 8, memoryBytes: 1_000 }, present: () => [running], closures: () => [] }
  const calendar = new ReservationCalendar({ nowMs: 0, wallMs: 0 }, node)
  const terms = { owner: 'ada', cores: 2, span: { fromMs: 0, untilMs: 600_000 } }
  calendar.restore('a', { ...terms, jobId: 'course', memoryBytes: 0 })
  calendar.restore('b', { ...terms, jobId: 'exam', memoryBytes: 500 })
  expect(calendar.reservationBlocker('course', { cores: 1, memoryBytes: 200 })).toBeUndefined()
  expect(calendar.reservationBlocker('course', { cores: 1, memoryBytes: 201 })).toMatch(/reserved/)
  expect(calendar.reservationBlocker('exam', { cores: 1, memoryBytes: 501 })).toMatch(/501 .* of memory requested, 500/)
})
