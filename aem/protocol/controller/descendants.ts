import { FOLLOW_MS, submittedIdOf, type JobId } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { isFinal, type JobView } from '../model/index.ts'
import { inBackground, retryForever, type JobContext } from '../ports/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import { cancelWithParent } from './job-changes.ts'

/**
 * A family is all the jobs below one grant. A job that starts again usually submits its work again, so its first new
 * child replaces the children of its earlier attempts. Until then those continue, because it may only wait for them.
 */

type Member = Pick<JobView, 'id' | 'description' | 'lineage'>

interface Families {
  familyOf(job: JobView): readonly ControlledJob[]
  arrayRun(jobId: JobId): { readonly ranges: { review(): void } } | undefined
}

const REPLACED = 'its parent started again and submitted new jobs; a child with --key is kept'

export function submitterOf({ lineage, description }: Omit<Member, 'id'>): JobId | undefined {
  return lineage?.submitter ?? description.parent?.job
}

/** Returns the ids of the members that descend from these jobs. */
export function descendantsOf(ids: Iterable<JobId>, family: readonly Member[]): Set<JobId> {
  const bySubmitter = Map.groupBy(family, submitterOf)
  const childrenOf = (id: JobId): JobId[] => (bySubmitter.get(id) ?? []).map((child) => child.id)
  const found = new Set([...ids].flatMap(childrenOf))
  for (const id of found) for (const child of childrenOf(id)) found.add(child)
  return found
}

/**
 * Returns the members that a later attempt of their submitter has replaced, with their descendants. A child with an
 * idempotency key is never replaced, and neither is one that a remaining member depends on.
 */
export function replacedIn(family: readonly Member[]): Set<JobId> {
  const latest = new Map<JobId, number>()
  for (const { lineage } of family)
    if (lineage?.isRestored === false)
      latest.set(lineage.submitter, Math.max(lineage.attempt, latest.get(lineage.submitter) ?? 0))
  const earlier = family.filter(
    ({ lineage }) => lineage?.hasKey === false && lineage.attempt < (latest.get(lineage.submitter) ?? 0),
  )
  const replaced = new Map(earlier.map((member) => [member.id, member]))
  if (replaced.size === 0) return new Set()
  const below = descendantsOf(replaced.keys(), family)
  const kept = family.filter(({ id }) => !replaced.has(id) && !below.has(id))
  for (const { description } of kept)
    for (const { job } of description.after ?? []) {
      const needed = replaced.get(submittedIdOf(job))
      if (!needed) continue
      replaced.delete(needed.id)
      kept.push(needed)
    }
  return new Set([...replaced.keys(), ...descendantsOf(replaced.keys(), family)])
}

/** Cancels the members of a job's family that `select` names. It repeats, because one may be submitting another. */
export async function cancelMembers(
  context: JobContext,
  table: Families,
  job: ControlledJob,
  { select, by, reason }: { select: (family: readonly Member[]) => ReadonlySet<JobId>; by: string; reason?: string },
): Promise<void> {
  for (;;) {
    const family = table.familyOf(job.view)
    const ids = select(family.map(({ view }) => view))
    const members = family.filter(({ view }) => ids.has(view.id) && !isFinal(view.state) && !view.cancelling)
    if (members.length === 0) return
    await Promise.all(
      members.map(async (member) => {
        await retryForever(context, member.id, () => cancelWithParent(member, by, reason))
        table.arrayRun(member.id)?.ranges.review()
      }),
    )
  }
}

/** Returns whether a job is a child of a later attempt, and has not been placed yet. An array answers for its elements. */
export function mayReplaceOthers({ id, lineage, attempt }: JobView): boolean {
  return lineage !== undefined && lineage.attempt > 1 && attempt === 0 && id === submittedIdOf(id)
}

/** Cancels the jobs that a new child replaces, and waits until they have ended or the child itself is cancelled. */
export async function replaceEarlierChildren(
  context: JobContext,
  table: Families,
  ends: ControllerDependencies['ends'],
  child: ControlledJob,
): Promise<void> {
  await cancelMembers(context, table, child, { select: replacedIn, by: child.view.owner, reason: REPLACED })
  const family = table.familyOf(child.view)
  const ownLine = descendantsOf(
    [submitterOf(child.view)!],
    family.map(({ view }) => view),
  )
  const stopping = family.filter(({ view }) => ownLine.has(view.id) && view.cancelling?.reason === REPLACED)
  const isWaiting = (): boolean => !child.view.cancelling && stopping.some(({ view }) => !isFinal(view.state))
  if (!isWaiting()) return
  const event = { type: 'queued', reason: "starts when the jobs of its parent's earlier attempt have stopped" } as const
  await retryForever(context, child.id, () =>
    child.append((view) => (view.held || view.cancelling || isFinal(view.state) ? undefined : event)),
  )
  const wakeAtEnd = async (): Promise<void> => {
    for (const { id, view } of stopping) if (!isFinal(view.state)) await ends.of(id)
    child.placing.wake()
  }
  inBackground(context, child.id, wakeAtEnd())
  while (isWaiting()) await child.placing.wait(FOLLOW_MS)
}
