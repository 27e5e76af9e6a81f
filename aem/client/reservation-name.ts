import {
  asRoostError,
  RoostError,
  loadMemberNames,
  grantsAccess,
  resolveAccessList,
  resolveMemberId,
  type Plain,
} from '../../overlay/index.ts'
import type { CommandContext, MemberProfile } from '../../overlay/contract/index.ts'
import { inLocalTime } from '../../lib/terminal/index.ts'
import { isJobId, readDescription, type JobFields } from '../protocol/index.ts'
import type { Job, JobList } from '../service/index.ts'
import { requireCoverage } from './coverage.ts'
import { reservationEndNote } from './early-ends.ts'
import { requestJson, showJob } from './job-api.ts'
import { shortId } from './format.ts'

/** Finds a reservation by id, id prefix, name or `@last`. Throws `JOB_NOT_FOUND` or `ID_AMBIGUOUS`. */
export async function findReservation(context: CommandContext, text: string): Promise<Job> {
  const last = text === '@last' ? context.last.get('reservation') : text
  if (last === undefined)
    throw new RoostError('JOB_NOT_FOUND', '@last is not set: you have not made a reservation from this machine')
  const job = await showJob(context, await idOf(context, last)).catch((cause: unknown) => {
    if (asRoostError(cause).code !== 'JOB_NOT_FOUND') throw cause
    throw new RoostError('JOB_NOT_FOUND', `no reservation matches ${last}`, {
      cause,
      hint: 'list them with `roost reserve ls`; a job sees only the one that it runs in',
    })
  })
  if (job.reserved) return job
  throw new RoostError('USAGE', `${shortId(job.id)} is a job, not a reservation`, {
    hint: 'list reservations with `roost reserve ls`',
  })
}

/** Finds a reservation to run a job in. Throws `DENIED` unless it is the user's or shared with them. */
async function findUsableReservation(context: CommandContext, text: string): Promise<Job> {
  const job = await findReservation(context, text)
  if (job.description) return job
  const { signer } = await context.sign('job.list', {})
  // A job cannot read the description of its owner's reservation.
  if (signer === job.owner) return job
  if (job.allow) {
    const profiles = await fetchProfiles(context)
    if (grantsAccess(job.allow, signer, profiles.find(({ id }) => id === signer)?.groups)) return job
  }
  const members = await loadMemberNames(context)
  throw new RoostError('DENIED', `reservation ${shortId(job.id)} belongs to ${members.short(job.owner)}`, {
    hint: job.allow
      ? `it is shared only with ${members.inText(job.allow.join(', '))}`
      : 'to share a reservation, its owner creates it with --allow GROUP',
  })
}

/** Replaces the reservation that a description names, if any, with its full id, and says if it cuts the job short. */
export async function withReservation(context: CommandContext, raw: Plain): Promise<Plain> {
  const fields = raw as Readonly<Record<string, Plain>>
  if (typeof fields['reservation'] !== 'string') return raw
  const { id, reserved } = await findUsableReservation(context, fields['reservation'])
  // The other fields may still name jobs of the same file.
  const timing = Object.entries(fields).filter(([name]) => name === 'limits' || name === 'begin')
  const note = reservationEndNote(
    readDescription({ run: 'true', ...Object.fromEntries(timing) }),
    reserved!,
    Date.now(),
  )
  if (note !== undefined) context.output.progress(inLocalTime(note), 'warning')
  return { ...fields, reservation: id }
}

/** Resolves the names in a valid description's `allow`, if it has any. */
export async function withAccessList(context: Pick<CommandContext, 'fetch'>, raw: Plain): Promise<Plain> {
  const fields = raw as JobFields
  if (!Array.isArray(fields['allow'])) return raw
  const groups = (await fetchProfiles(context)).flatMap((member) => member.groups)
  return {
    ...fields,
    allow: await resolveAccessList(fields['allow'], groups, (name) => resolveMemberId(context, name)),
  }
}

async function fetchProfiles(context: Pick<CommandContext, 'fetch'>): Promise<readonly MemberProfile[]> {
  return ((await (await context.fetch('http://roost/vo/members')).json()) as { members: MemberProfile[] }).members
}

/** Resolves a reservation name to an id. A name takes precedence over an id prefix. */
async function idOf(context: CommandContext, text: string): Promise<string> {
  if (isJobId(text)) return text
  const { jobs, ...coverage } = await requestJson<JobList>(context, '/jobs?reserved=true')
  const [named, other] = jobs.filter(({ name }) => name === text)
  if (other !== undefined)
    throw new RoostError('ID_AMBIGUOUS', `several reservations are named ${text}`, {
      hint: 'use the id from `roost reserve ls`',
    })
  if (named) return named.id
  const [prefixed, ambiguous] = jobs.filter(({ id }) => id.startsWith(text))
  if (!prefixed) requireCoverage(context, coverage, 'the reservation list')
  return prefixed && !ambiguous && text !== '' ? prefixed.id : text
}
