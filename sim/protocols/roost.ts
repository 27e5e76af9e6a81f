import type { DiscoveryOptions } from '../../overlay/discovery/index.ts'
import { DAEMON_PROBE_TIMEOUTS } from '../../overlay/membership/index.ts'
import { SAMPLING_DEFAULTS } from '../../overlay/sampling/index.ts'
import { SELECTION_DEFAULTS, selectionOptionsFor } from '../../overlay/selection/index.ts'
import type { ParameterRange } from './protocol.ts'

const PERIOD = { min: 200, max: 600_000 }

/** The parameters of `--protocol roost`. `view` and `gossipMs` mean the same as in the baselines. */
export const ROOST_PARAMETERS = {
  cellSize: { default: SELECTION_DEFAULTS.cellCountMax, min: 8, max: 512 },
  groupings: { default: SELECTION_DEFAULTS.groupingCount, min: 1, max: 4 },
  view: { default: SAMPLING_DEFAULTS.viewSize, min: 4, max: 100 },
  gossipMs: { default: SAMPLING_DEFAULTS.cycleMs, ...PERIOD },
  exchangeMs: { default: SELECTION_DEFAULTS.exchangeMs, ...PERIOD },
  probeMs: { default: DAEMON_PROBE_TIMEOUTS.probeMs, ...PERIOD },
  suspicionMs: { default: DAEMON_PROBE_TIMEOUTS.suspicionMs, ...PERIOD },
} satisfies Record<string, ParameterRange>

export type RoostParameter = keyof typeof ROOST_PARAMETERS

/** The options of roost's protocols in a simulated grid. */
export type Tuning = Required<Pick<DiscoveryOptions, 'sampling' | 'secureSampling' | 'membership' | 'selection'>>

/** Returns the options that follow from some parameters. Related limits and periods keep their ratios. */
export function tuningFor(values: Readonly<Partial<Record<RoostParameter, number>>> = {}): Tuning {
  const valueOf = (name: RoostParameter): number => values[name] ?? ROOST_PARAMETERS[name].default
  const scaled = (related: number, name: RoostParameter): number =>
    Math.round((related * valueOf(name)) / ROOST_PARAMETERS[name].default)
  const { shuffleSize, firstCycleMs } = SAMPLING_DEFAULTS
  return {
    sampling: {
      viewSize: valueOf('view'),
      shuffleSize: Math.min(shuffleSize, scaled(shuffleSize, 'view')),
      cycleMs: valueOf('gossipMs'),
      firstCycleMs: Math.min(firstCycleMs, valueOf('gossipMs')),
    },
    secureSampling: { viewSize: valueOf('view') },
    membership: {
      ...DAEMON_PROBE_TIMEOUTS,
      probeMs: valueOf('probeMs'),
      probeTimeoutMs: Math.min(DAEMON_PROBE_TIMEOUTS.probeTimeoutMs, valueOf('probeMs') / 2),
      suspicionMs: valueOf('suspicionMs'),
    },
    selection: {
      ...selectionOptionsFor({ cellSize: valueOf('cellSize') }),
      groupingCount: valueOf('groupings'),
      exchangeMs: valueOf('exchangeMs'),
      groupingExchangeMs: scaled(SELECTION_DEFAULTS.groupingExchangeMs, 'exchangeMs'),
    },
  }
}
