import { unmetText, type Condition, type Coverage } from '../../../overlay/index.ts'
import { countText, listText, spanText } from '../base/index.ts'
import { arranged, unarrangedText } from '../jobspec/index.ts'
import { type Wanted } from './condition.ts'
import { pauseOf } from './pause.ts'
import type { Verdict, VerdictKind } from './verdict.ts'

/** A condition whose removal would let enough nodes match. */
export interface Relaxation {
  readonly condition: string
  /** How many nodes would match without the condition. */
  readonly matchCount: number
}

/** The failure counts of one condition. */
export interface Tally {
  readonly condition: string
  /** How many nodes fail the condition. `failedAloneCount` counts those that fail no other. */
  readonly failedCount: number
  readonly failedAloneCount: number
}

export function talliesOf(verdicts: readonly Verdict[], conditions: readonly Condition[]): Tally[] {
  return conditions.map(({ text }, index) => {
    const failed = verdicts.filter((verdict) => verdict.failed.includes(index))
    return {
      condition: text,
      failedCount: failed.length,
      failedAloneCount: failed.filter(
        (verdict) => verdict.failed.length === 1 && verdict.node.hasAnswered && !verdict.node.denial,
      ).length,
    }
  })
}

/** Returns the condition whose removal gains the most nodes, or undefined if no single one is enough. */
export function relaxationOf(
  verdicts: readonly Verdict[],
  tallies: readonly Tally[],
  wanted: Wanted,
): Relaxation | undefined {
  const matchingCount = verdicts.filter(isMatching).length
  if (matchingCount >= wanted.nodes) return undefined
  const [best] = tallies.toSorted((one, other) => other.failedAloneCount - one.failedAloneCount)
  if (best === undefined || best.failedAloneCount === 0) return undefined
  const matchCount = matchingCount + best.failedAloneCount
  return matchCount < wanted.nodes ? undefined : { condition: best.condition, matchCount }
}

/** Summarises why a job is not running, and what would change that. */
export function headlineOf(
  verdicts: readonly Verdict[],
  conditions: readonly Condition[],
  {
    wanted,
    coverage,
    relaxation,
    wallMs,
  }: {
    readonly wanted: Wanted
    readonly coverage: Coverage
    readonly relaxation: Relaxation | undefined
    readonly wallMs: number
  },
): string {
  if (verdicts.length === 0) return 'no known node could run it'
  const denial = verdicts[0]?.node.denial
  if (denial !== undefined && verdicts.every(({ node }) => node.denial === denial)) return denial
  const matching = verdicts.filter(isMatching)
  if (matching.length < wanted.nodes) {
    const shortfall = shortfallOf(verdicts, conditions, { matchingCount: matching.length, wanted, coverage })
    if (relaxation === undefined) return shortfall
    const without = shortfall.includes(relaxation.condition) ? 'it' : `\`${relaxation.condition}\``
    return `${shortfall}; without ${without} ${countText(relaxation.matchCount, 'node')} would match`
  }
  const free = matching.filter(({ kind }) => kind === 'free')
  const asked = `${countText(wanted.nodes, 'node')} requested`
  const scattered = scatteredText(matching, wanted)
  if (scattered !== undefined)
    return `${asked}, ${countText(matching.length, 'node matches', 'nodes match')}; ${scattered}`
  const scatteredNow = free.length < wanted.nodes ? undefined : scatteredText(free, wanted)
  if (scatteredNow !== undefined) return `${asked}, ${free.length} available; ${scatteredNow}`
  if (free.length >= wanted.nodes)
    return `nothing is blocking it: ${countText(free.length, 'node')} available, ${asked}`
  return `${asked}, ${countText(matching.length, 'node matches', 'nodes match')}, ${free.length} of them free: ${waitText(matching, wanted.nodes - free.length, wallMs)}`
}

/** Returns whether a node meets the job's requirements, even if it is unavailable now. */
export function isMatching({ kind, node }: Verdict): boolean {
  const isAway = kind === 'unreachable' && node.awayMs !== undefined
  return (isAway || MATCHING_KINDS.has(kind)) && node.denial === undefined
}

const MATCHING_KINDS: ReadonlySet<VerdictKind> = new Set(['free', 'reserved', 'busy', 'refused', 'draining', 'avoided'])

/** Explains why these nodes cannot satisfy `spread` or `pack`, if they cannot. */
export function scatteredText(
  verdicts: readonly Verdict[],
  { nodes: count, arrangement, beside }: Wanted,
): string | undefined {
  if (!arrangement) return undefined
  const nodes = verdicts.map(({ node }) => node)
  return arranged(nodes, count, arrangement, beside).length < count
    ? unarrangedText(nodes, count, arrangement)
    : undefined
}

/** Explains why too few nodes match. */
export function shortfallOf(
  verdicts: readonly Verdict[],
  conditions: readonly Condition[],
  { matchingCount, wanted, coverage }: { matchingCount: number; wanted: Wanted; coverage: Coverage },
): string {
  const unmet = [...conditions.keys()].filter((index) => verdicts.every((verdict) => verdict.failed.includes(index)))
  if (unmet.length > 0)
    return listText(
      unmet.slice(0, UNMET_SHOWN_MAX).map((index) =>
        unmetText(
          verdicts.map(({ node }) => node.attributes),
          conditions[index]!,
          coverage,
        ),
      ),
    )
  const parts = [
    `${countText(wanted.nodes, 'node')} requested, ${countText(matchingCount, 'node matches', 'nodes match')}`,
  ]
  const count = (kind: VerdictKind): number => verdicts.filter((verdict) => verdict.kind === kind).length
  const silentCount = verdicts.filter((verdict) => verdict.kind === 'unreachable' && !isMatching(verdict)).length
  if (silentCount > 0) parts.push(`${silentCount} that may match cannot be reached`)
  if (count('too-small') > 0)
    parts.push(`${countText(count('too-small'), 'node is', 'nodes are')} too small for a unit`)
  parts.push(...denialTexts(verdicts))
  const isSplit = parts.length === 1 && matchingCount === 0 && conditions.length > 1
  if (isSplit) parts.push('each condition is met by some node, but no node meets them all')
  if (!coverage.isWhole) parts.push(`only a sample of ${coverage.nodesCount} nodes was checked`)
  return parts.join('; ')
}

/** Describes the nodes that meet the job's conditions but are excluded by a policy. */
function denialTexts(verdicts: readonly Verdict[]): string[] {
  const denied = verdicts.filter(({ kind, node }) => kind === 'refused' && node.denial !== undefined)
  return [...Map.groupBy(denied, ({ text }) => text)]
    .slice(0, UNMET_SHOWN_MAX)
    .map(([text, { length }]) => `${countText(length, 'node')} excluded: ${text}`)
}

/** The maximum number of unsatisfiable conditions named in the headline. */
const UNMET_SHOWN_MAX = 3

/** Explains why the matching nodes are not available yet. */
function waitText(matching: readonly Verdict[], missingCount: number, wallMs: number): string {
  const of = (kind: VerdictKind): Verdict[] => matching.filter((verdict) => verdict.kind === kind)
  const parts: string[] = []
  const busy = of('busy')
  if (busy.length > 0) parts.push(countText(busy.length, 'is busy', 'are busy'))
  const [reserved] = of('reserved')
  if (reserved) parts.push(`${countText(of('reserved').length, 'has', 'have')} ${reserved.text}`)
  const pausedCount = of('draining').filter(({ node }) => pauseOf(node.attributes)).length
  const drainingCount = of('draining').length - pausedCount
  if (pausedCount > 0) parts.push(countText(pausedCount, 'is paused', 'are paused'))
  if (of('unreachable').length > 0) parts.push(countText(of('unreachable').length, 'is away', 'are away'))
  if (drainingCount > 0) parts.push(countText(drainingCount, 'is in maintenance', 'are in maintenance'))
  if (of('avoided').length > 0)
    parts.push(
      countText(of('avoided').length, 'is blocklisted after job failures', 'are blocklisted after job failures'),
    )
  if (of('refused').length > 0) parts.push(`${of('refused').length} refused it`)
  const queued = busy.flatMap(({ node }) => node.queued ?? [])
  if (queued.length > 0) {
    const aheadCount = Math.min(...queued.map((place) => place.aheadCount))
    parts.push(
      aheadCount === 0 ? 'it is next in the queue' : `${countText(aheadCount, 'unit is', 'units are')} ahead of it`,
    )
  }
  const known = busy
    .flatMap(({ roomAtMs: availableAtMs }) => (availableAtMs === undefined ? [] : [availableAtMs]))
    .toSorted((a, b) => a - b)
  const lastMs = known[missingCount - 1]
  if (lastMs !== undefined) parts.push(`resources will be free within ${spanText(lastMs - wallMs)}`)
  return listText(parts)
}
