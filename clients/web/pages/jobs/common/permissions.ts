import { isFinal, JOB_ACTIONS, parseElementId } from '../../../../../aem/protocol/index.ts'
import type { Job, JobSummary } from '../../../../../aem/service/index.ts'

export type PageAction = 'cancel' | 'force' | 'hold' | 'release' | 'rerun' | 'terminal'

export const NO_MEMBER = 'No member is logged in on this machine.'

/** Returns why a member cannot take an action now, if there is a reason. The daemon makes the final check. */
export function refusalOf(
  action: PageAction,
  job: Job | JobSummary,
  member: { readonly id: string; readonly role?: string | undefined } | undefined,
): string | undefined {
  if (member === undefined) return NO_MEMBER
  if (action === 'force') return refusalOf('cancel', { ...job, cancelling: undefined }, member)
  if (job.owner !== member.id) {
    const isOpenToAdmins = action !== 'rerun' && action !== 'terminal' && JOB_ACTIONS[action].isOpenToAdmins
    if (!isOpenToAdmins) return 'Only the owner of the job can do this.'
    if (member.role !== 'admin') return 'Only the owner of the job or an admin can do this.'
  }
  if (job.reserved && action !== 'cancel') return 'A reservation can only be cancelled here.'
  const known: Partial<Job & JobSummary> = job
  if (action === 'rerun') {
    if (known.description?.attached) return 'An attached process has no command to repeat.'
    return known.description?.interactive && 'An interactive job can be rerun only from the command line.'
  }
  if (isFinal(job.state)) return 'The job has ended.'
  if (known.cancelling) return 'The job is being cancelled.'
  if (action === 'cancel') return undefined
  if (action === 'terminal') {
    if (job.submittedBy !== undefined) return 'No commands can be run in a job that was handed over.'
    if (known.array) return 'Open a running element of the array first.'
    return job.state === 'running' ? undefined : 'The job is not running.'
  }
  if (parseElementId(job.id)) return 'This applies only to the whole array.'
  const hasWaitingElements = known.elements?.queued ?? known.array?.groups.some(({ state }) => state === 'queued')
  if (action === 'release')
    return job.state === 'held' || hasWaitingElements || known.held ? undefined : 'The job is not held.'
  if (job.state === 'held') return 'The job is already held.'
  return ['submitted', 'queued'].includes(job.state) || hasWaitingElements
    ? undefined
    : 'Only a waiting job can be held.'
}
