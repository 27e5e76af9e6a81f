import { basename } from 'node:path'
import { parseLongDurationMs } from '../../lib/terminal/index.ts'
import { capitalised, type Label, lowered } from '../report/index.ts'
import { parseBitRate, plainValue } from '../share.ts'
import type { Axis, Point } from './plan.ts'

/** The labels of the settings, with the unit of their numeric values. */
const LABELS: Readonly<Partial<Record<string, Label>>> = {
  nodes: ['Grid size', 'nodes'],
  cycles: ['Duration', 'cycles'],
  churn: ['Churn', '% per cycle'],
  speedup: ['Time compression', 'times'],
  session: ['Mean session', 'hours'],
  runtime: ['Run time', 'hours'],
  copies: ['Log copies', 'replicas'],
  kill: ['Mass failure', ''],
  queries: ['Query load', 'queries'],
  constrain: ['Query width', 'attributes'],
  share: ['Query selectivity', '%'],
  want: ['Result size', 'machines'],
  attackers: ['Attackers', '%'],
  latency: ['Message delay', ''],
  loss: ['Message loss', '%'],
  changes: ['Attribute changes', '% per cycle'],
  uplink: ['Uplink', 'Mbit/s'],
  workload: ['Workload', 'jobs'],
  faults: ['Fault rate', '% per cycle'],
  cellSize: ['Cell size', 'nodes'],
  view: ['View size', 'nodes'],
  gossipMs: ['Gossip period', 'ms'],
  exchangeMs: ['Exchange period', 'ms'],
  probeMs: ['Probe period', 'ms'],
  suspicionMs: ['Suspicion timeout', 'ms'],
  heartbeatMs: ['Heartbeat period', 'ms'],
}

export function isNumeric({ name, values }: Axis): boolean {
  if (name === 'uplink') return values.every((value) => parseBitRate(value) > 0)
  return isDuration(name) || values.every((value) => typeof plainValue(value) === 'number')
}

/** Returns an axis's values, in ascending order if they are numeric. */
export function orderedValues(axis: Axis): readonly string[] {
  return isNumeric(axis)
    ? axis.values.toSorted((one, other) => axisNumber(axis, one) - axisNumber(axis, other))
    : axis.values
}

export function axisLabel(axis: Axis): Label {
  const [words, unit] = LABELS[axis.name] ?? [capitalised(axis.name), '']
  return [words, isNumeric(axis) ? unit : '']
}

/** Returns a numeric value in the unit of its axis. */
export function axisNumber({ name }: Axis, value: string): number {
  if (name === 'uplink') return parseBitRate(value) / 1e6
  if (isDuration(name)) return parseLongDurationMs(value)! / 3_600_000
  return Number((Number(plainValue(value)) * (isPercent(name) ? 100 : 1)).toPrecision(12))
}

/** Formats a value: `1%`, `2,000`, or a name. A file loses its directory unless that tells it from another. */
export function valueText(axis: Axis, value: string): string {
  if (typeof plainValue(value) === 'number')
    return (
      axisNumber(axis, value).toLocaleString('en-US', { maximumSignificantDigits: 12 }) +
      (isPercent(axis.name) ? '%' : '')
    )
  return axis.values.filter((other) => basename(other) === basename(value)).length > 1 ? value : basename(value)
}

/** Names a point by some of its values: `churn 1%, 500 nodes`. */
export function pointName(axes: readonly Axis[], values: Point['values']): string {
  const nameOf = (axis: Axis): string => {
    const text = valueText(axis, values[axis.name]!)
    if (axis.name === 'protocol') return text
    return axis.name === 'nodes' ? `${text} nodes` : `${lowered(axisLabel(axis)[0])} ${text}`
  }
  return axes.map(nameOf).join(', ')
}

function isPercent(name: string): boolean {
  return LABELS[name]?.[1].startsWith('%') ?? false
}

function isDuration(name: string): boolean {
  return LABELS[name]?.[1] === 'hours'
}
