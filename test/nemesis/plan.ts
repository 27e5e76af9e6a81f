import { pick, seededRng, shuffle } from '../../overlay/index.ts'

export interface Shape {
  readonly name: string
  readonly machinesCount: number
  /** Whether the first machine is declared `always` available, and the others `sometimes`. */
  readonly hasServer?: true
}

export const SHAPES: readonly Shape[] = [
  { name: 'three machines', machinesCount: 3 },
  { name: 'five machines', machinesCount: 5 },
  { name: 'a server and two desktops', machinesCount: 3, hasServer: true },
  { name: 'two machines', machinesCount: 2 },
]

/** The faults that can strike a second machine during another fault. */
const OUTAGES = ['kill', 'isolate', 'down', 'deaf', 'pause', 'link', 'mute', 'flap'] as const
export const FAULT_NAMES = [...OUTAGES, 'broken-files', 'load', 'roll', 'full', 'broken-jobs'] as const
export type FaultName = Exclude<(typeof FAULT_NAMES)[number], 'roll'>

export interface Strike {
  readonly fault: FaultName
  /** The index of the machine. */
  readonly victim: number
  readonly seconds: number
}

export interface Episode extends Strike {
  /** Hits the groups while or after they shrink, so that the first victim returns with an old configuration. */
  readonly second?: Strike & { readonly overlapSeconds: number }
  /** Whether the fault strikes before the grid has recovered from the previous one. */
  readonly isHasty?: boolean
}

export interface Plan {
  readonly seed: number
  readonly shape: Shape
  /** A `roll` restarts every machine in turn. */
  readonly episodes: readonly (Episode | 'roll')[]
  /** If set, the faults end after this long, and the first machine's use of resources must have levelled off. */
  readonly soakMinutes?: number
}

/** These lie around the 30 s after which votes move and locks expire, the 45 s lease, and the minute before a restart. */
const OUTAGE_SECONDS = [5, 15, 29, 31, 33, 50, 70]
/** The time that the plan allows for the recovery from each episode. */
const RECOVERY_SECONDS = 8
/** So many of a plan's faults are dealt in turn, so that seven consecutive seeds have them all. */
const DEALT_COUNT = 2

/** Draws about `minutes` of faults. The seed fixes them, but not the timing of the daemons. */
export function drawPlan(seed: number, minutes: number): Plan {
  const rng = seededRng(seed)
  const shape = SHAPES[seed % SHAPES.length]!
  const deck = Array.from(
    { length: DEALT_COUNT },
    (_, at) => FAULT_NAMES[(seed * DEALT_COUNT + at) % FAULT_NAMES.length]!,
  )
  const episodes: (Episode | 'roll')[] = []
  for (let leftSeconds = minutes * 60; leftSeconds > RECOVERY_SECONDS;) {
    if (deck.length === 0) deck.push(...shuffle([...FAULT_NAMES], rng))
    const fault = deck.shift()!
    if (fault === 'roll') {
      episodes.push(fault)
      leftSeconds -= shape.machinesCount * RECOVERY_SECONDS
      continue
    }
    const isOutage = OUTAGES.some((outage) => outage === fault)
    const victim = rng.below(shape.machinesCount)
    const seconds = Math.min(leftSeconds, pick(isOutage ? OUTAGE_SECONDS : [8, 15], rng)!)
    const second = {
      fault: pick(OUTAGES, rng)!,
      victim: (victim + 1 + rng.below(shape.machinesCount - 1)) % shape.machinesCount,
      overlapSeconds: pick([0, 5, 12], rng)!,
      seconds: pick([8, 20, 35], rng)!,
    }
    const secondSeconds = second.overlapSeconds + second.seconds
    const hasSecond = isOutage && seconds + secondSeconds < leftSeconds && rng.below(2) === 0
    episodes.push({ fault, victim, seconds, isHasty: isOutage && rng.below(4) === 0, ...(hasSecond && { second }) })
    leftSeconds -= seconds + (hasSecond ? secondSeconds : 0) + RECOVERY_SECONDS
  }
  return { seed, shape, episodes }
}

/** Draws faults that never restart the first machine, so that a leak in its daemon has time to show. */
export function drawSoakPlan(seed: number, minutes: number): Plan {
  const { shape, episodes } = drawPlan(seed, minutes)
  const restarts = new Set<FaultName>(['kill', 'down', 'broken-files', 'broken-jobs'])
  const spare = <One extends Strike>(strike: One): One =>
    strike.victim === 0 && restarts.has(strike.fault) ? { ...strike, fault: 'isolate' } : strike
  const spared = episodes.flatMap((one) =>
    one === 'roll' ? [] : { ...spare(one), ...(one.second && { second: spare(one.second) }) },
  )
  return { seed, shape, episodes: spared, soakMinutes: minutes }
}

/** Draws a rolling restart, and then one brief fault for each of three machines. */
export function drawShortPlan(seed: number): Plan {
  const faults = shuffle<FaultName>(['kill', 'isolate', 'broken-files'], seededRng(seed))
  const episodes = faults.map((fault, victim) => ({ fault, victim, seconds: 3 }))
  return { seed, shape: SHAPES[0]!, episodes: ['roll', ...episodes] }
}
