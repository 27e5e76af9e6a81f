import { policyDenied, RoostError } from '../../../overlay/index.ts'
import { bytesText, countText, listText, spanText, utcText, type JobId } from '../base/index.ts'
import { allocatedBytes, CHANGE_NAMES, tasksPerNode, type JobChanges, type JobDescription } from '../jobspec/index.ts'
import { isActive, isFinal, latestStartMs, runningUnits, type JobView } from '../model/index.ts'
import { JobPolicy, subjectOf, requireWithinQueue } from '../policy/index.ts'
import { requireWithinQuota } from '../quota/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'

/** The most updates of one job. Its log is never truncated. */
const REVISIONS_MAX = 1_000

/** Returns the error for an update that leaves its job as it was. */
export function refusal(
  jobId: JobId,
  reason: string,
  hint = 'the job is unchanged; see it with `roost show JOB`',
): RoostError {
  return new RoostError('CONFLICT', `cannot update job ${jobId}: ${reason}`, { hint, certain: true })
}

/** Throws unless a job in this state can change these fields, which gives `description`. */
export function requireApplicable(
  view: JobView,
  description: JobDescription,
  fields: readonly (keyof JobChanges)[],
  wallMs: number,
): void {
  const { id } = view
  const { revision = 0, attached, tasks, nodes, cores, deadlineMs = 0 } = description
  if (isFinal(view.state)) throw refusal(id, `it has ended: ${view.state}`, 'run it again with `roost rerun JOB`')
  if (view.cancelling) throw refusal(id, 'it is being cancelled')
  if (attached) throw refusal(id, 'an attached process has no limits to change')
  if (revision !== (view.update?.revision ?? 0) + 1) throw refusal(id, 'another update came first', 'try again')
  if (revision > REVISIONS_MAX) throw refusal(id, `it has reached its limit of ${REVISIONS_MAX} updates`)
  if (fields.includes('atOnce') && !view.array) throw refusal(id, 'only a whole array has a throttle')
  const fixed = fields.filter((name) => name !== 'timeMs').map((name) => CHANGE_NAMES[name])
  if (isActive(view) && fixed.length > 0)
    throw refusal(
      id,
      `it has started, so its ${listText(fixed)} cannot change`,
      'a running job can change only its time limit',
    )
  const [tasksCount = 1] = tasks ? tasksPerNode(tasks, nodes) : []
  if (fields.includes('cores') && cores < tasksCount)
    throw refusal(id, `its ${tasksCount} tasks on a node need at least ${tasksCount} cores`)
  const { cores: coresMax = Infinity } = description.parent ?? {}
  if (fields.includes('cores') && nodes * cores > coresMax)
    throw refusal(id, `its parent's children may use only ${countText(coresMax, 'core')} at once`)
  const startMs = isActive(view) ? (view.startedAtMs ?? wallMs) : Math.max(wallMs, description.beginMs ?? 0)
  if (fields.includes('timeMs') && startMs >= latestStartMs(description))
    throw refusal(id, `that time limit would end after its deadline, ${utcText(deadlineMs)}`)
}

/** Throws if a new limit would end a running job at once, which is more likely a typo than intended. */
export function requireTimeLeft(
  { id, startedAtMs, description }: JobView,
  timeMs: number | undefined,
  wallMs: number,
): void {
  const ranMs = wallMs - (startedAtMs ?? wallMs)
  if (timeMs === undefined || timeMs > Math.min(ranMs, description.limits.timeMs ?? Infinity)) return
  throw refusal(
    id,
    `it started ${spanText(ranMs)} ago, so a limit of ${spanText(timeMs)} has already passed`,
    'the limit counts from the start; to stop the job now, use `roost cancel`',
  )
}

/** Checks a new description against policies, quotas and the grid's machines. `running` are the jobs that get its time limit. */
export async function requireAllowed(
  view: JobView,
  description: JobDescription,
  running: readonly JobView[],
  ports: ControllerDependencies,
  wallMs: number,
): Promise<void> {
  const { id, owner } = view
  const amended = { ...view, description }
  const policy = new JobPolicy(ports, subjectOf(amended))
  policy.require()
  requireWithinQueue(ports, owner, description, view.description)
  if (ports.quotas) requireWithinQuota(ports.quotas, owner, description, wallMs, `cannot update job ${id}`)
  await requireCoreTime(amended, running, ports, wallMs)
  if (isActive(amended)) return
  await requireWithinReservation(view, description, ports, wallMs)
  const denial = policy.denialOnAll(ports.allNodes() ?? [])
  if (denial !== undefined) throw policyDenied(denial)
  const misfit = await ports.misfitOf?.(description)
  // A job that already waits for the grid to change may go on waiting for the same thing.
  if (misfit === undefined || misfit === (await ports.misfitOf?.(view.description))) return
  throw refusal(id, `it could never start: ${misfit}`)
}

/** Throws if a waiting job would outgrow its reservation. The nodes of a running job check for themselves. */
async function requireWithinReservation(
  { id, description: before }: JobView,
  job: JobDescription,
  ports: ControllerDependencies,
  wallMs: number,
): Promise<void> {
  const { reservation, beginMs = 0 } = job
  const { timeMs = 0 } = job.limits
  const isLarger = job.cores > before.cores || allocatedBytes(job) > allocatedBytes(before)
  const isLonger = timeMs > (before.limits.timeMs ?? 0)
  if (reservation === undefined || !(isLarger || isLonger)) return
  const { reserved, reservedSize } = await ports.reservationOf(reservation)
  const { cores = Infinity, memoryBytes = 0 } = reservedSize ?? {}
  if (job.cores > cores) throw refusal(id, `its reservation has ${countText(cores, 'core')} on each node`)
  if (memoryBytes > 0 && allocatedBytes(job) > memoryBytes)
    throw refusal(id, `its reservation has ${bytesText(memoryBytes)} of memory on each node`)
  if (isLonger && reserved && Math.max(wallMs, beginMs, reserved.fromMs) + timeMs > reserved.untilMs)
    throw refusal(id, `its reservation ends at ${utcText(reserved.untilMs)}`)
}

/** Throws unless the owner's quotas can pay for the added time. The old limit is paid for, and the cores are granted. */
async function requireCoreTime(
  { id, owner, description }: JobView,
  running: readonly JobView[],
  { quotas }: ControllerDependencies,
  wallMs: number,
): Promise<void> {
  const { timeMs = 0 } = description.limits
  if (!quotas || description.reservation !== undefined) return
  let [cores, coreMs] = [0, 0]
  for (const view of running) {
    const used = view.description.cores * runningUnits(view).length
    cores += used
    coreMs += used * Math.max(0, timeMs - (view.description.limits.timeMs ?? Infinity))
  }
  const accounts = quotas.rules
    .computeAccounts(owner)
    .flatMap(({ key, period, coreHours }) => (coreHours === undefined ? [] : { key, period, coreHours }))
  if (coreMs === 0 || accounts.length === 0) return
  const claim = {
    id,
    accounts,
    cores,
    gpus: 0,
    unitsCount: 1,
    limitMs: Math.ceil(coreMs / cores),
    isLeased: true,
    isHeld: false,
  }
  const { shortage } = await quotas.read({ type: 'check', claim, wallMs: Math.floor(wallMs) })
  if (shortage) throw new RoostError('QUOTA_EXCEEDED', `cannot extend job ${id}, because ${quotas.describe(shortage)}`)
}
