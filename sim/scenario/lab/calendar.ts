// What happens in a lab: its machines, when they are away, and what their users do. It is drawn before the run, so that
// two policies face the same events.
import type { AvailabilitySetting, MachineSigns } from '../../../overlay/discovery/index.ts'
import { pick, sample, shuffle, type Rng } from '../../../overlay/env/index.ts'
import { LAB_SHAPES, ROLES, type LabShape, type Role } from './shapes.ts'

export interface Calendar {
  readonly durationMs: number
  /** How many times faster than real life it passes. */
  readonly speedup: number
  readonly machines: readonly LabMachine[]
  readonly outages: readonly Outage[]
  readonly jobs: readonly LongJob[]
  readonly requests: readonly UserRequest[]
}

export interface LabMachine {
  readonly role: Role
  readonly signs: MachineSigns
  /** What its owner has stated. Default: nothing. */
  readonly setting?: AvailabilitySetting
  readonly cores: number
  readonly absences: readonly Absence[]
}

export interface Period {
  readonly fromMs: number
  readonly untilMs: number
}

export interface Absence extends Period {
  /** `daemon` stops only the daemon, and leaves its jobs' processes alone. */
  readonly kind: 'shutdown' | 'sleep' | 'daemon'
  /** Whether the daemon is warned. */
  readonly isClean: boolean
  /** Whether the network stays up until a warned daemon is ready to sleep. Usually it goes almost at once. */
  readonly keepsNetwork?: boolean
}

/** A period in which some machines reach only each other. */
export interface Outage extends Period {
  readonly machines: readonly number[]
}

interface UserAction {
  readonly atMs: number
  readonly machine: number
}

export interface LongJob extends UserAction {
  readonly runMs: number
  readonly nodesCount: number
  readonly canResume: boolean
}

export interface UserRequest extends UserAction {
  /** A `chore` may fail by design, like a write to a pinned file, so it is checked but not measured. */
  readonly kind: 'file' | 'job' | 'chore'
}

const DAYS_COUNT = 3
/** The cores that long jobs would keep busy, as a share of those that are up on average. */
const LOAD = 0.7
const HOUR_MS = 3_600_000
/** One machine in this many shows misleading signs, and another shows none. */
const ODD_EVERY = 8

/** Draws three working days from 09:00 on, compressed into `durationMs`. */
export function drawDays(rng: Rng, shape: LabShape, nodesCount: number, durationMs: number): Calendar {
  const hourMs = durationMs / DAYS_COUNT / 24
  const hours = (min: number, max: number): number => between(rng, min * hourMs, max * hourMs)
  const daily = <Item>(draw: (morningMs: number) => Item[]): Item[] =>
    repeat(DAYS_COUNT, (day) => draw(24 * day * hourMs)).flat()
  const leaveDesktop = (morningMs: number): Absence[] => [
    {
      fromMs: morningMs + hours(7.5, 9.5),
      untilMs: morningMs + hours(23, 24),
      kind: rng.below(2) === 0 ? 'shutdown' : 'sleep',
      isClean: rng.real() < 0.8,
    },
  ]
  const closeLaptop = (morningMs: number): Absence[] =>
    [
      { fromMs: morningMs + hours(2, 3), untilMs: morningMs + hours(4, 6) },
      { fromMs: morningMs + hours(6.5, 8), untilMs: morningMs + hours(23.5, 24) },
    ].map((period) => ({ ...period, kind: 'sleep', isClean: rng.below(2) === 0 }))
  const restartServer = (index: number): Absence[] =>
    daily((morningMs): Absence[] => {
      const fromMs = morningMs + hours(0, 21)
      const day = Math.round(morningMs / hourMs / 24)
      if (day === index % DAYS_COUNT)
        return [{ fromMs, untilMs: fromMs + hours(1 / 12, 1 / 3), kind: 'shutdown', isClean: true }]
      const losesPower = index === 0 && day === 1
      return losesPower ? [{ fromMs, untilMs: fromMs + hours(1, 3), kind: 'shutdown', isClean: false }] : []
    })
  const drawAbsences = (role: Role, index: number): Absence[] => {
    if (role === 'server') return shape === 'servers' ? restartServer(index) : []
    return daily(role === 'laptop' ? closeLaptop : leaveDesktop)
  }
  const { roles } = LAB_SHAPES[shape]
  const plans = repeat(nodesCount, (index) => {
    const role = roles[index % roles.length]!
    return { role, cores: ROLES[role].cores, absences: drawAbsences(role, index) }
  })
  const outages = daily((morningMs) => {
    const fromMs = morningMs + hours(0, 23)
    return [{ fromMs, untilMs: fromMs + hours(1 / 6, 1), machines: drawSide(rng, nodesCount) }]
  })
  if (shape === 'laptop-server') {
    // The laptop loses its Wi-Fi on the second morning. An outage at a random hour would mostly find it asleep.
    const fromMs = hours(24, 24.5)
    outages[1] = { fromMs, untilMs: fromMs + hours(1, 1.5), machines: [1] }
  }
  const meanCores = plans.reduce((sum, { role, cores }) => sum + cores * ROLES[role].upShare, 0)
  const [hoursMin, hoursMax] = [2, 14]
  const jobs = daily((morningMs) =>
    repeat(Math.round((LOAD * meanCores * 24) / ((hoursMin + hoursMax) / 2)), () => ({
      atMs: morningMs + hours(0, 7.5),
      machine: shape === 'laptop-server' ? 1 : rng.below(nodesCount),
      runMs: hours(hoursMin, hoursMax),
      nodesCount: 1,
      canResume: rng.real() < 0.75,
    })),
  )
  const requests = drawRequests(rng, { nodesCount, durationMs, gapMs: 10_000, jobShare: 0.03 })
  const machines = dealSigns(rng, plans)
  return { durationMs, speedup: HOUR_MS / hourMs, machines, outages, jobs, requests }
}

/** Draws a small grid of any shape, and a few minutes in which its machines leave in every way, often together. */
export function drawNight(rng: Rng, nodesCountMax: number, durationMs: number): Calendar {
  const nodesCount = 2 + rng.below(nodesCountMax - 1)
  const eveningMs = between(rng, 0, durationMs / 3)
  const isOrderly = rng.below(4) === 0
  const drawLength = (): number => between(rng, 1_000, rng.below(3) === 0 ? 20_000 : durationMs)
  const drawAbsences = (): Absence[] => {
    const absences: Absence[] = []
    let fromMs = rng.below(2) === 0 ? eveningMs + rng.below(2_000) : between(rng, 0, 1.2 * durationMs)
    while (fromMs < durationMs) {
      const untilMs = Math.min(durationMs, fromMs + drawLength())
      const kind = pick(['shutdown', 'sleep', 'daemon'] as const, rng)!
      absences.push({ fromMs, untilMs, kind, isClean: isOrderly || rng.below(2) === 0, keepsNetwork: isOrderly })
      fromMs = untilMs + drawLength()
    }
    return absences
  }
  const plans = repeat(nodesCount, () => {
    const role = pick(['server', 'desktop', 'laptop', 'newcomer'] as const, rng)!
    const staysUp = role === 'server' && rng.below(4) > 0
    return { role, cores: 2, absences: staysUp ? [] : drawAbsences() }
  })
  const outages = repeat(isOrderly ? 0 : rng.below(2), () => {
    const fromMs = between(rng, 0, durationMs)
    return { fromMs, untilMs: Math.min(durationMs, fromMs + drawLength()), machines: drawSide(rng, nodesCount) }
  })
  const jobs = repeat(nodesCount, () => ({
    atMs: between(rng, 0, eveningMs + 2_000),
    machine: rng.below(nodesCount),
    runMs: between(rng, durationMs / 6, durationMs / 2),
    nodesCount: rng.below(6) === 0 ? 2 : 1,
    canResume: rng.real() < 0.75,
  }))
  const requests = drawRequests(rng, { nodesCount, durationMs, gapMs: 12_000, jobShare: 0.2 })
  const machines = plans.map(({ role, ...plan }): LabMachine => {
    if (role === 'newcomer') return { ...plan, role: 'desktop', signs: {} }
    const { usualSigns, misleadingSigns } = ROLES[role]
    const signs = rng.below(ODD_EVERY) === 0 ? misleadingSigns : usualSigns
    return { ...plan, role, signs, ...(role === 'server' && rng.below(2) === 0 && { setting: 'always' }) }
  })
  return { durationMs, speedup: 1, machines, outages, jobs, requests }
}

/** Gives machines their signs by systematic sampling, so that every `ODD_EVERY` machines have both odd cases. */
function dealSigns(rng: Rng, plans: readonly Omit<LabMachine, 'signs'>[]): LabMachine[] {
  const offset = rng.real()
  const places = shuffle([...plans.keys()], rng)
  return plans.map((plan, index) => {
    const { usualSigns, misleadingSigns } = ROLES[plan.role]
    const lot = Math.floor((ODD_EVERY * (places[index]! + offset)) / plans.length)
    if (lot === 0) return { ...plan, signs: misleadingSigns }
    return { ...plan, signs: lot === ODD_EVERY - 1 ? {} : usualSigns }
  })
}

/** Draws requests at all hours, `gapMs` apart on each machine on average. */
function drawRequests(
  rng: Rng,
  { nodesCount, durationMs, gapMs, jobShare }: Record<'nodesCount' | 'durationMs' | 'gapMs' | 'jobShare', number>,
): UserRequest[] {
  return repeat(Math.ceil((nodesCount * durationMs) / gapMs), (index) => ({
    atMs: between(rng, 0, durationMs),
    machine: index % nodesCount,
    kind: rng.real() < jobShare ? 'job' : rng.below(8) === 0 ? 'chore' : 'file',
  }))
}

/** Draws up to half of the machines, servers included. */
function drawSide(rng: Rng, nodesCount: number): number[] {
  return sample(Array(nodesCount).keys(), 1 + rng.below(Math.floor(nodesCount / 2)), rng)
}

function between(rng: Rng, min: number, max: number): number {
  return Math.round(min + rng.real() * (max - min))
}

function repeat<Item>(count: number, draw: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => draw(index))
}
