import { RoostError, type Plain } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { isJobId } from '../protocol/index.ts'
import type { Job, JobList } from '../service/index.ts'
import { requireCoverage } from './coverage.ts'
import { ask, showJob } from './daemon.ts'
import { shortId } from './format.ts'

/** The reservation that a user means: by its id, the beginning of that, its name, or as `@last`. `JOB_NOT_FOUND`, `ID_AMBIGUOUS`. */
export async function findReservation(context: CommandContext, text: string): Promise<Job> {
  const last = text === '@last' ? context.last.get('reservation') : text
  if (last === undefined)
    throw new RoostError('JOB_NOT_FOUND', 'nothing was reserved from here yet, so there is no @last')
  const job = await showJob(context, await idOf(context, last))
  if (job.reserved) return job
  throw new RoostError('USAGE', `${shortId(job.id)} is a job, and no reservation`, {
    hint: '`roost reserve ls` lists these',
  })
}

/** The same of the user's own, for a job that is to run in it. */
async function findOwnReservation(context: CommandContext, text: string): Promise<Job> {
  const job = await findReservation(context, text)
  if (job.description) return job
  throw new RoostError('DENIED', `reservation ${shortId(job.id)} belongs to ${shortId(job.owner)}`, {
    hint: 'only its owner runs jobs in it',
  })
}

/** A description with the whole id of the reservation that it names, if it does. */
export async function withReservation(context: CommandContext, raw: Plain): Promise<Plain> {
  const fields = raw as Readonly<Record<string, Plain>>
  if (typeof fields['reservation'] !== 'string') return raw
  return { ...fields, reservation: (await findOwnReservation(context, fields['reservation'])).id }
}

/** A name stands for a reservation before the beginning of an id does. */
async function idOf(context: CommandContext, text: string): Promise<string> {
  if (isJobId(text)) return text
  const { jobs, ...coverage } = await ask<JobList>(context, '/jobs?reserved=true')
  const [named, other] = jobs.filter(({ name }) => name === text)
  if (other !== undefined)
    throw new RoostError('ID_AMBIGUOUS', `several reservations are called ${text}`, { hint: 'name it by its id' })
  if (named === undefined && !jobs.some(({ id }) => id.startsWith(text)))
    requireCoverage(context, coverage, 'the reservation list')
  return named?.id ?? text
}
