import {
  extremes,
  foundIn,
  NAMES_SHOWN_MAX,
  numberText,
  valueText,
  type Condition,
  type PeerId,
} from '../../../overlay/index.ts'
import { countText } from '../base/index.ts'
import type { Verdict, VerdictKind } from './verdict.ts'

/** The nodes that share one reason. */
export interface Group {
  readonly kind: VerdictKind
  /** The shared reason, such as `Cores >= 64: found 4 to 16`. */
  readonly text: string
  readonly count: number
  /** Every node in the group. */
  readonly nodes: readonly PeerId[]
}

/** Groups nodes by reason, largest group first. A node that fails several conditions is grouped by the first. */
export function groupVerdicts(verdicts: readonly Verdict[], conditions: readonly Condition[]): Group[] {
  const groups = new Map<string, Verdict[]>()
  for (const verdict of verdicts) {
    const key = keyOf(verdict)
    const group = groups.get(key)
    if (group) group.push(verdict)
    else groups.set(key, [verdict])
  }
  return [...groups.values()]
    .map((members) => ({
      kind: members[0]!.kind,
      text: textOf(members, conditions),
      count: members.length,
      nodes: members.map(({ node }) => node.id),
    }))
    .toSorted((one, other) => other.count - one.count)
}

/** Returns a verdict's group key. Nodes that fail the same condition share one, and so do equally busy nodes. */
function keyOf({ kind, failed, text, node, gpuShortfall }: Verdict): string {
  if (gpuShortfall !== undefined) return gpuShortfall
  if (kind === 'condition') return `condition ${failed[0]}`
  if (kind === 'unreachable' && node.awayMs !== undefined) return 'away'
  if (kind === 'refused') return `refused ${node.denial ?? node.refusal?.reason}`
  return kind === 'unreachable' || kind === 'draining' || kind === 'reserved' ? `${kind} ${text}` : kind
}

function textOf(members: readonly Verdict[], conditions: readonly Condition[]): string {
  const [first] = members as readonly [Verdict, ...Verdict[]]
  if (members.length === 1) return first.text
  if (first.kind === 'condition') return conditionText(members, conditions[first.failed[0]!]!)
  if (keyOf(first) === 'away') return 'away'
  if (first.kind === 'busy') return `busy: ${first.gpuShortfall ?? 'not enough free resources'}`
  if (first.kind === 'avoided') return 'blocklisted: several jobs in a row failed within seconds'
  if (first.kind === 'too-small') return 'too small for a unit, even when idle'
  if (first.kind === 'refused') return first.node.denial ?? `refused: ${first.node.refusal!.reason}`
  return first.text
}

function conditionText(members: readonly Verdict[], condition: Condition): string {
  const here = condition.names.slice(0, NAMES_SHOWN_MAX).map((name) => spreadText(members, name, condition))
  return here.length === 0 ? condition.text : `${condition.text}: ${here.join(', ')}`
}

/** Summarises one attribute's values across a group. */
function spreadText(members: readonly Verdict[], name: string, condition: Condition): string {
  const values = members
    .map(({ node }) => foundIn(node.attributes, name, condition))
    .filter((value) => value !== undefined)
  if (values.length === 0) return `${name} is not set`
  const prefix = condition.names.length > 1 ? `${name} ` : ''
  const rest = values.length < members.length ? `, not set on ${countText(members.length - values.length, 'node')}` : ''
  const numbers = values.filter((value) => typeof value === 'number')
  if (numbers.length === values.length) {
    const [low, high] = extremes(numbers)
    const spread = low === high ? numberText(name, low) : `${numberText(name, low)} to ${numberText(name, high)}`
    return `found ${prefix}${spread}${rest}`
  }
  const texts = [...new Set(values.map((value) => valueText(name, value)))]
  const shown = texts.slice(0, VALUES_SHOWN_MAX).join(' or ')
  return `found ${prefix}${shown}${texts.length > VALUES_SHOWN_MAX ? ` and ${texts.length - VALUES_SHOWN_MAX} others` : ''}${rest}`
}

/** The maximum number of distinct values shown for a group. */
const VALUES_SHOWN_MAX = 3
