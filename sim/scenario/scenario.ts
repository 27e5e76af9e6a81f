import type { Rng } from '../../overlay/env/index.ts'
import type { AttackName } from '../adversary/index.ts'
import type { Churn } from '../churn/index.ts'
import type { NetworkOptions, Simulation } from '../engine/index.ts'
import type { PlayOptions, Report } from '../play.ts'
import type { Population } from '../population/index.ts'
import type { ChosenProtocol, RoostParameter, Tuning } from '../protocols/index.ts'
import type { SimulatedQuery } from '../queries/index.ts'
import type { ReportStyle } from '../report/index.ts'
import type { WorkloadJob } from '../workload/index.ts'
import type { LabShape } from './lab/shapes.ts'

/** A script of events for a simulated grid, with its measurements. */
export interface Scenario {
  readonly name: string
  /** One line for `roost sim list`. */
  readonly summary: string
  readonly nodes: { readonly min: number; readonly max: number; readonly default: number }
  /** The supported settings, with defaults as typed on the command line. An empty string means off by default. */
  readonly settings: Readonly<Partial<Record<SettingName, string>>>
  /** If set, `--protocol` accepts only roost, with these parameters. */
  readonly roostParameters?: readonly RoostParameter[]
  readonly report?: ReportStyle
  /** The help that the scenario gives its grid, and that a real grid would not get. Reports list it. */
  readonly assumptions?: readonly string[]
  /** Runs the scenario. Rejects with `SIMULATION_VIOLATION` if an invariant fails. */
  play(context: ScenarioContext): Promise<Sections>
  /** If set, performs the whole run elsewhere, and `play` is not called. */
  delegate?(options: PlayOptions): Promise<Report>
}

/** The scenario settings, named after their flags. */
export type SettingName =
  | 'cycles'
  | 'churn'
  | 'speedup'
  | 'session'
  | 'kill'
  | 'changes'
  | 'population'
  | 'queries'
  | 'constrain'
  | 'share'
  | 'want'
  | 'lookups'
  | 'attackers'
  | 'latency'
  | 'loss'
  | 'connections'
  | 'uplink'
  | 'buffer'
  | 'workload'
  | 'runtime'
  | 'copies'
  | 'faults'
  | 'shape'
  | 'discovery'
  | 'start'
  | 'protocol'
  | 'reuse'

/** The parsed settings of a run. A setting is always present if the scenario has a default for it. */
export interface Settings {
  readonly cycles?: number
  readonly churn?: Churn
  /** The mean time for which a machine stays, in milliseconds. */
  readonly session?: number
  readonly kill?: { readonly share: number; readonly cycle: number }
  /** The share of the nodes whose attributes change in each cycle, and which ones do if not all. */
  readonly changes?: { readonly share: number; readonly names: readonly string[] | undefined }
  readonly population?: Population
  readonly queries?: readonly SimulatedQuery[]
  readonly lookups?: number
  readonly attackers?: { readonly share: number; readonly attack: AttackName }
  readonly workload?: readonly WorkloadJob[]
  /** The log that `workload` was read from, unless its jobs are generated. */
  readonly workloadFile?: string
  /** The run time of each job, in milliseconds. */
  readonly runtime?: number
  readonly copies?: number
  readonly faults?: number
  readonly shape?: LabShape
  readonly discovery?: 'gossip' | 'oracle'
  readonly start?: Start
  readonly protocol?: ChosenProtocol | 'roost'
  /** The options that follow from the parameters of `--protocol roost`. */
  readonly tuning?: Tuning
  readonly reuse?: Reuse
}

/** Where a grown grid is saved. */
export interface Reuse {
  readonly path: string
  readonly isDirectory: boolean
  /** The run's `--latency` and `--loss`, which a saved grid must share. */
  readonly network: { readonly latency: string; readonly lossShare: number }
  /** The flag that prevents reuse in this run, if any. */
  readonly obstacle: string | undefined
}

/** Whether a grid grows from a few hundred nodes, or starts at full size with the state of an hour's gossip. */
export type Start = 'grown' | 'established'

/** The simulation and settings that a scenario runs with. */
export interface ScenarioContext {
  readonly simulation: Simulation
  readonly nodesCount: number
  readonly settings: Settings
  /** The network options with which the simulation was created. */
  readonly network?: NetworkOptions
  /** A random stream for measurements, such as sampling nodes. Drawing from it does not affect the trace. */
  readonly samples: Rng
  /** Prints a progress line. */
  progress(text: string): void
  /** Registers a check to call after the run. If it returns a sentence, the report shows that as a warning. */
  warnIf?(check: () => string | false): void
}

/** A run's metrics, grouped by protocol or scenario: `sampling`, `membership`, `selection`, `massacre` and so on. */
export type Sections = Readonly<Record<string, Section>>

export type Figure = number | string | null | readonly (number | null)[]

/** Scalars, quantiles and per-cycle series. All series have the same length, with null for a cycle without a value. */
export interface Section {
  readonly [name: string]: Figure | Readonly<Record<string, Figure>>
}
