import { isUnitOver, type JobView, type UnitView } from './job-view.ts'

/**
 * The rules for a job with `tasks`, whose command runs in unit 0 while the other units only hold resources for it. They
 * outlast the command, so that it can use them during its grace period, and it does not continue without them.
 */

/** Releases the other units once the command has exited. They are stopped, and no longer affect the outcome. */
export function releaseHeldUnits(view: JobView): JobView {
  if (!view.description.tasks || view.units[0]?.state !== 'exited') return view
  return { ...view, units: view.units.map((unit) => (isUnitOver(unit) ? unit : { ...unit, isGivenBack: true })) }
}

/** Checks whether a unit must keep running for the command, even though the job is stopping. */
export function isHeldForCommand(
  { description, units, suspension, suspending }: JobView,
  { index }: UnitView,
): boolean {
  const mayBeSuspended = suspension?.isOn === true || suspending !== undefined
  return description.tasks !== undefined && index > 0 && units[0]?.state === 'running' && !mayBeSuspended
}

/** Returns the reason why the remaining units of a job with tasks must stop, if one of its units has ended. */
export function allocationEndOf({ description, units }: JobView): { readonly reason: string } | undefined {
  const ended = description.tasks && units.find(isUnitOver)
  return ended && { reason: ended.index === 0 ? "the job's command has ended" : `unit ${ended.index} has ended` }
}

/**
 * Returns the other unit whose failure explains the end of a job with tasks: it ended before the command, or one of its
 * tasks was killed for memory.
 */
export function failedHeldUnit({ description, units }: JobView): UnitView | undefined {
  if (!description.tasks) return undefined
  return units
    .slice(1)
    .find(({ exit, isGivenBack }) => exit?.kind === 'oom' || (!isGivenBack && exit?.kind !== 'exited'))
}
