import type { FailuresReply } from '../../../../../aem/commands/status/index.ts'
import { indexesOf, JOB_STATES, type JobState } from '../../../../../aem/protocol/index.ts'
import type { RunGroup } from '../common/whole-array.ts'

/** By run, and then by element. */
export type Reasons = Map<string, Map<number, string>>

/** The elements that have the same state and, if they have failed, the same reason. */
export interface ElementRow {
  readonly state: JobState
  readonly reason: string | undefined
  /** In the order of their indexes. */
  readonly elements: readonly { readonly index: number; readonly run: string }[]
}

export function isFailure({ state }: { readonly state: JobState }): boolean {
  return state === 'failed' || state === 'timeout' || state === 'lost'
}

export function addReasons(reasons: Reasons, run: string, { failures }: Pick<FailuresReply, 'failures'>): void {
  const known = reasons.get(run) ?? new Map<number, string>()
  for (const failure of failures) for (const index of indexesOf(failure)) known.set(index, failure.reason)
  reasons.set(run, known)
}

/** Groups elements. Failures come first, starting with the most common. */
export function elementRows(groups: readonly RunGroup[], reasons: Reasons): ElementRow[] {
  const rows = new Map<string, ElementRow & { readonly elements: ElementRow['elements'][number][] }>()
  for (const group of groups) {
    const { state, run } = group
    for (const index of indexesOf(group)) {
      const reason = reasons.get(run)?.get(index)
      const key = reason === undefined ? state : `${state} ${reason}`
      if (!rows.has(key)) rows.set(key, { state, reason, elements: [] })
      rows.get(key)!.elements.push({ index, run })
    }
  }
  for (const { elements } of rows.values()) elements.sort((one, other) => one.index - other.index)
  const rank = (row: ElementRow): number => (isFailure(row) ? -row.elements.length : JOB_STATES.indexOf(row.state))
  return [...rows.values()].sort((one, other) => rank(one) - rank(other))
}
