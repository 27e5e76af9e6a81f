/** An array and its partial reruns are one piece of work, in which the newest run of each element counts. */
import { indexesOf, indexesText, RUN_LABELS } from '../jobspec/index.ts'
import type { ElementGroup } from './array-progress.ts'

/** Returns the elements that no later run repeats, grouped by run and state. `runs` are oldest first. */
export function newestGroups<Run>(
  runs: readonly Run[],
  groupsIn: (run: Run) => readonly ElementGroup[],
): (ElementGroup & { readonly run: Run })[] {
  const repeated = new Set<number>()
  const newest = runs.toReversed().map((run, age) =>
    groupsIn(run).flatMap((group) => {
      const all = indexesOf(group)
      const left = all.filter((index) => !repeated.has(index))
      if (age < runs.length - 1) for (const index of all) repeated.add(index)
      return left.length === 0 ? [] : { run, state: group.state, count: left.length, indexes: indexesText(left) }
    }),
  )
  return newest.toReversed().flat()
}

interface ListedRun {
  readonly id: string
  readonly owner: string
  readonly labels: Readonly<Record<string, string>>
  readonly controller: string
  readonly submittedAtMs: number
  readonly parent?: string | undefined
  readonly reportedBy?: string | undefined
}

/** Finds the arrays in a job list that have partial reruns in it. Each is followed by those, oldest first. */
export function arraysWithReruns<Job extends ListedRun>(jobs: readonly Job[]): Job[][] {
  const byId = new Map(jobs.map((job) => [job.id, job]))
  const repeatedBy = (rerun: Job): Job | undefined => {
    const job = byId.get(rerun.labels[RUN_LABELS.partOf] ?? '')
    // Anyone can set a label, a job chooses those of its children, and any node can list a job that does not exist.
    const isTrusted =
      rerun.owner === job?.owner && [undefined, job.controller, job.reportedBy].includes(rerun.reportedBy)
    return isTrusted && rerun.parent === undefined ? job : undefined
  }
  const firstOf = (rerun: Job): Job | undefined => {
    const chain = new Set([rerun])
    // The loop also visits the jobs that it adds.
    for (const job of chain) {
      const repeated = repeatedBy(job)
      if (!repeated) return job
      chain.add(repeated)
    }
    return undefined
  }
  const reruns = [...byId.values()].filter(repeatedBy).sort((one, other) => one.submittedAtMs - other.submittedAtMs)
  return [...Map.groupBy(reruns, firstOf)].flatMap(([first, later]) => (first ? [[first, ...later]] : []))
}
