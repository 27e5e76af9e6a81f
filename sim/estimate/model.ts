import { parseShare } from '../share.ts'
import { MEASURED } from './measured.ts'

/** The CPU time and peak resident memory of a run. */
export interface Cost {
  readonly timeMs: number
  readonly memoryBytes: number
}

/** The parameters that a run's cost depends on. */
export interface RunSize {
  readonly scenario: string
  readonly nodes: number
  /** The effective settings, including defaults. */
  readonly settings: Readonly<Partial<Record<string, string>>>
  /** Whether `--strict` or `--codec` is given. */
  readonly isChecked: boolean
  /** The number of jobs in the workload, if there is one. */
  readonly jobCount?: number | undefined
}

/** A kind of run. `scripts/calibrate-sim.ts` measures `command` at each of `sizes`; other runs are scaled from those. */
interface Model {
  readonly command: string
  readonly sizes: readonly number[]
  /** The cycles of the measured runs, and the cost of everything before and after them in cycles. */
  readonly cycles: number
  readonly setupCycles: number
  /** The memory per node beyond the largest size. Small runs do not show it, because they are mostly garbage. */
  readonly nodeBytes: number
  /** The share by which each 1% of churn lengthens a cycle. */
  readonly churnCost?: number
  /** The share by which each 1% of churn raises peak memory. */
  readonly churnMemory?: number
  /** How many times longer a run takes if every message is checked. Default: 3. */
  readonly checkedFactor?: number
}

const BASELINE = { sizes: [200, 2_000], cycles: 20, setupCycles: 20, nodeBytes: 20_000 }

export const MODELS = {
  smoke: { command: 'smoke', sizes: [1_000, 50_000], cycles: 1, setupCycles: 0, nodeBytes: 1_500 },
  overlay: { command: 'overlay', sizes: [32, 150], cycles: 1, setupCycles: 0, nodeBytes: 300_000 },
  sampling: {
    command: 'sampling',
    sizes: [100, 5_000, 50_000],
    cycles: 50,
    setupCycles: 35,
    nodeBytes: 2_800,
    checkedFactor: 40,
  },
  selection: {
    command: 'selection',
    sizes: [30, 300, 1_000],
    cycles: 20,
    setupCycles: 40,
    nodeBytes: 55_000,
    churnCost: 1.1,
    churnMemory: 0.12,
  },
  xtreemos: { ...BASELINE, command: 'selection --protocol xtreemos' },
  'random-walk': { ...BASELINE, command: 'selection --protocol random-walk' },
  central: { ...BASELINE, command: 'selection --protocol central' },
  full: { ...BASELINE, command: 'selection --protocol full' },
  attack: { command: 'attack', sizes: [50, 300], cycles: 20, setupCycles: 25, nodeBytes: 55_000 },
  directory: { command: 'directory', sizes: [8, 200], cycles: 30, setupCycles: 12, nodeBytes: 20_000_000 },
  replica: { command: 'replica', sizes: [6, 30], cycles: 30, setupCycles: 1, nodeBytes: 1_000_000 },
  jobs: { command: 'jobs', sizes: [20, 100], cycles: 24, setupCycles: 100, nodeBytes: 500_000 },
  files: { command: 'files', sizes: [6, 12], cycles: 12, setupCycles: 30, nodeBytes: 5_000_000 },
  'slow-stores': { command: 'slow-stores', sizes: [8, 50], cycles: 30, setupCycles: 30, nodeBytes: 0 },
  lab: { command: 'lab', sizes: [3, 8], cycles: 120, setupCycles: 60, nodeBytes: 5_000_000 },
  'lab-night': { command: 'lab-night', sizes: [4, 12], cycles: 30, setupCycles: 100, nodeBytes: 1_000_000 },
} satisfies Record<string, Model>

/** The scenarios that use another scenario's model. */
const ALIASES = new Map([
  ['massacre', 'sampling'],
  ['job-survival', 'jobs'],
  ...['churn', 'membership', 'partition', 'flash-crowd', 'swizzle'].map((name) => [name, 'selection'] as const),
])

/** Beyond the largest measured size, time grows with this power of the nodes, because caches miss more often. */
const TIME_EXPONENT = 1.15
/** The share of the set-up that `--start established` leaves. */
const ESTABLISHED_SHARE = 0.2
/** The memory of one cycle's entries in all series, including their output. */
const CYCLE_BYTES = 1_000
/** The jobs of the measured runs, and the share of their time that grows with the number of jobs. */
const [JOB_COUNT, JOB_SHARE] = [1_000, 0.7]

/** Estimates a run's cost. Returns undefined for a scenario or protocol from a module. */
export function estimateCost({
  scenario,
  nodes,
  settings,
  isChecked,
  jobCount = JOB_COUNT,
}: RunSize): Cost | undefined {
  const protocol = settings['protocol']?.split(':')[0] || 'roost'
  const name = protocol === 'roost' ? (ALIASES.get(scenario) ?? scenario) : protocol
  if (!Object.hasOwn(MEASURED, name)) return undefined
  const model: Model = MODELS[name as keyof typeof MODELS]
  const measured = costAt(nodes, MEASURED[name]!, model)
  const cycles = Number(settings['cycles'] ?? model.cycles)
  const churnPercent = 100 * (parseShare(settings['churn'] ?? '') || 0)
  const setup =
    model.setupCycles * (name === 'selection' && settings['start'] === 'established' ? ESTABLISHED_SHARE : 1)
  const length = (setup + cycles * (1 + churnPercent * (model.churnCost ?? 0))) / (model.setupCycles + model.cycles)
  const load = 1 + JOB_SHARE * (jobCount / JOB_COUNT - 1)
  return {
    timeMs: Math.round(measured.timeMs * length * load * (isChecked ? (model.checkedFactor ?? 3) : 1)),
    memoryBytes: Math.round(
      measured.memoryBytes * (1 + churnPercent * (model.churnMemory ?? 0)) + cycles * CYCLE_BYTES,
    ),
  }
}

/** Interpolates between the measured sizes, or extrapolates from the largest. */
function costAt(nodes: number, measured: readonly (Cost & { readonly nodes: number })[], model: Model): Cost {
  const below = measured.findLast((run) => run.nodes <= nodes)
  const above = measured.find((run) => run.nodes > nodes)
  if (below === undefined) return above!
  const fixedMs = Math.min(measured[0]!.timeMs, below.timeMs)
  if (above === undefined)
    return {
      timeMs: fixedMs + (below.timeMs - fixedMs) * (nodes / below.nodes) ** TIME_EXPONENT,
      memoryBytes: below.memoryBytes + (nodes - below.nodes) * model.nodeBytes,
    }
  const between = (field: keyof Cost): number =>
    below[field] + ((above[field] - below[field]) * (nodes - below.nodes)) / (above.nodes - below.nodes)
  return { timeMs: between('timeMs'), memoryBytes: between('memoryBytes') }
}
