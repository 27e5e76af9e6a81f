import type { CommandContext } from '../../overlay/contract/index.ts'
import { readHistory, writeHistory } from './history.ts'

/**
 * Links the runs of a job in this machine's history. `ID.rerun` names the next run, in the order of submission. A partial
 * run repeats only some elements of an array, and its `ID.completes` names the run that supplies the others.
 * grid-runs.ts adds the reruns from other machines.
 */

type State = Pick<CommandContext, 'stateDir'>

/** The job or whole array that a new job repeats. */
export interface Repetition {
  readonly id: string
  readonly isPartial: boolean
}

export function recordRerun(context: State, id: string, repeated: Repetition): void {
  if (repeated.isPartial)
    writeHistory(context, `${id}.completes`, partialRerunsOf(context, repeated.id).at(-1) ?? repeated.id)
  writeHistory(context, `${latestRunOf(context, repeated.id)}.rerun`, id)
}

/** A rerun as the grid lists it. A partial one repeats some elements of `partOf`. */
export interface ListedRerun {
  readonly id: string
  readonly partOf: string | undefined
}

/** Merges the grid's reruns of a job, oldest first, with those that only this machine knows. */
export function recordListedReruns(context: State, firstId: string, listed: readonly ListedRerun[]): void {
  const runs = [firstId, ...rerunsOf(context, firstId)]
  let at = runs.length
  for (const { id } of listed.toReversed())
    if (runs.includes(id)) at = Math.max(1, runs.indexOf(id))
    else runs.splice(at, 0, id)
  const link = (key: string, id: string): void => {
    if (readHistory(context, key) !== id) writeHistory(context, key, id)
  }
  for (const [before, id] of runs.slice(1).entries()) link(`${runs[before]}.rerun`, id)
  for (const { id, partOf } of listed) {
    if (partOf === undefined) continue
    const earlier = partialRerunsOf(context, partOf).filter((run) => runs.indexOf(run) < runs.indexOf(id))
    link(`${id}.completes`, earlier.at(-1) ?? partOf)
  }
}

/** Returns the id of the job's latest known rerun, or its own if it has none. */
export function latestRunOf(context: State, id: string): string {
  return rerunsOf(context, id).at(-1) ?? id
}

/** Lists all later runs of a job, oldest first. */
export function rerunsOf(context: State, id: string): string[] {
  return follow(context, id, 'rerun')
}

/** Lists the runs that supply the elements which a partial run lacks, oldest first. */
export function runsCompletedBy(context: State, id: string): string[] {
  return follow(context, id, 'completes').toReversed()
}

/** Lists the later runs that replace some of a run's elements, oldest first. */
export function partialRerunsOf(context: State, id: string): string[] {
  const runs = [id]
  for (const rerun of rerunsOf(context, id))
    if (readHistory(context, `${rerun}.completes`) === runs.at(-1)) runs.push(rerun)
  return runs.slice(1)
}

/** Lists an array's run together with those that it completes and those that replace some of its elements, oldest first. */
export function runsOfArray(context: State, id: string): string[] {
  return [...runsCompletedBy(context, id), id, ...partialRerunsOf(context, id)]
}

function follow(context: State, id: string, link: 'rerun' | 'completes'): string[] {
  const ids = new Set([id])
  // The loop also visits the ids that it adds.
  for (const known of ids) {
    const next = readHistory(context, `${known}.${link}`)
    if (typeof next === 'string') ids.add(next)
  }
  return [...ids].slice(1)
}
