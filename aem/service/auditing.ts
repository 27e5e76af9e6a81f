import { asRoostError, isRefusal, type Audit, type AuditEvent, type Plain } from '../../overlay/index.ts'
import {
  SUBMIT_ACTION,
  submittedIdOf,
  type CheckStatement,
  type WorkerPorts,
  type JobRequest,
  type UnitOrder,
} from '../protocol/index.ts'

/** The parts of signed bodies that are recorded. Commands, variables and file names are private to a job's owner. */
const RECORDED_FIELDS = [
  'name',
  'signal',
  'service',
  'count',
  'change',
  'nodes',
  'cores',
  'priority',
  'queue',
  'reservation',
  'revision',
  'timeMs',
  'memoryBytes',
  'atOnce',
]

/** Makes each verified signature name the member in the audit record of its HTTP request. */
export function auditedCheck(check: CheckStatement, audit: Audit | undefined): CheckStatement {
  return (statement, action, options) => {
    const checked = check(statement, action, options)
    const body = fieldsOf(checked.body)
    const job = fieldsOf(body['description'])
    const fields: Record<string, unknown> =
      action === SUBMIT_ACTION
        ? { ...job, queue: fieldsOf(job['queue'])['name'] }
        : { ...body, ...fieldsOf(body['changes']) }
    const shown = RECORDED_FIELDS.filter((name) => ['string', 'number'].includes(typeof fields[name]))
    audit?.describe(action, {
      member: checked.owner,
      detail: shown.map((name) => `${name}=${String(fields[name])}`).join(' '),
      ...(action === SUBMIT_ACTION && fields['reserve'] ? { action: 'job.reserve' } : {}),
    })
    return checked
  }
}

/** Records what this worker does and refuses, which a controller's own records may leave out. */
export function auditedWorker(check: CheckStatement, audit: Audit | undefined): WorkerPorts['observe'] {
  return async (from, request, answer, orderOf) => {
    try {
      const reply = await answer
      const event = reply.type === 'noted' ? unitEventOf(request, orderOf()) : undefined
      if (event) audit?.record({ ...event, from })
    } catch (thrown) {
      const { code: result } = asRoostError(thrown)
      if (isRefusal(result)) audit?.record({ ...refusalOf(request, check), from, result })
    }
  }
}

/** Records one start for each range of array elements that this worker takes. */
export function auditedRanges(audit: Audit | undefined): WorkerPorts['onRangeClaimed'] {
  return (from, { owner: member, jobId, cores }, { id, indexes }) => {
    const object = submittedIdOf(jobId)
    const detail = `cores=${cores} elements=${indexes}`
    audit?.record({ from, member, object, id: `${object}.${id}`, action: 'job.unit.start', detail })
  }
}

function unitEventOf(request: JobRequest, order: UnitOrder | undefined): AuditEvent | undefined {
  if (!order) return undefined
  const about = { member: order.owner, object: order.unitId }
  switch (request.type) {
    case 'start':
      return {
        ...about,
        id: order.unitId,
        action: order.reserved ? 'job.unit.reserve' : 'job.unit.start',
        detail: `cores=${order.cores}`,
      }
    case 'stop':
      return request.isOnlyHeld ? undefined : { ...about, id: order.unitId, action: 'job.unit.stop' }
    case 'signal':
      return { ...about, id: request.wish, action: 'job.unit.signal', detail: `signal=${request.signal}` }
    case 'suspend':
      return { ...about, action: request.isOn ? 'job.unit.suspend' : 'job.unit.resume' }
    default:
      return undefined
  }
}

function refusalOf(request: JobRequest, check: CheckStatement): AuditEvent {
  if (request.type !== 'confirm') return { action: 'job.request', detail: `type=${request.type}` }
  const event = { action: 'job.unit.start', object: request.jobId }
  try {
    return { ...event, member: check(request.statement, SUBMIT_ACTION, { fresh: false }).owner }
  } catch {
    return event
  }
}

function fieldsOf(value: Plain): Readonly<Record<string, Plain>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, Plain>) : {}
}
