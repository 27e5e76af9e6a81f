import { durationText, sizeText, timeText } from '../../../lib/terminal/index.ts'
import { loadMemberNames } from '../../../overlay/index.ts'
import type { Status } from '../../api/index.ts'
import type { LendingReport } from '../../lending/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'
import { findJobRoute } from './isolation.ts'
import { printWarnings } from './offer.ts'
import { readDelayMs } from './offer-flags.ts'

/** The part of the job plugin's sample that is shown. */
interface SampledUnit {
  readonly jobId: string
  readonly name: string
  readonly owner: string
  readonly cores: number
  readonly gpus?: readonly unknown[]
  readonly startedAtMs?: number
  readonly interruption?: string
  readonly reading?: { readonly cores: number; readonly memoryBytes: number }
}

/** Implements `roost node jobs`. */
export async function listNodeJobs(session: Session): Promise<void> {
  const { output } = session
  const { evictions = [] } = await get<LendingReport>(session, '/node/offer')
  const { id } = await get<Status>(session, '/status')
  const { route } = await findJobRoute(session, 'unitsRoute')
  const { nodes } = await get<{ nodes: { units: SampledUnit[] }[] }>(session, `${route}/${id}`)
  const units = nodes.flatMap((node) => node.units)
  const members = await loadMemberNames(session)
  output.document({ units, evictions })
  const rows = units.map(({ jobId, name, owner, cores, gpus = [], startedAtMs, reading, interruption }) => ({
    job: shortJobId(jobId),
    user: members.short(owner),
    name,
    state: interruption ?? (startedAtMs === undefined ? 'starting' : 'running'),
    cores,
    gpus: gpus.length,
    busy: reading?.cores.toFixed(2) ?? '',
    memory: reading ? sizeText(reading.memoryBytes) : '',
    time: startedAtMs === undefined ? 'starting' : durationText(Date.now() - startedAtMs),
  }))
  if (rows[0]) output.table(rows, Object.keys(rows[0]))
  else output.progress('no jobs run on this machine')
  printEvictions(session, evictions)
}

/** Implements `roost node evict JOB`. */
export async function evictJob(session: Session, [job]: readonly string[], flags: Flags): Promise<void> {
  const forMs = typeof flags['for'] === 'string' ? readDelayMs(flags['for'], '--for') : undefined
  const report = await send<LendingReport>(session, 'POST', '/node/evictions', { jobId: job, forMs })
  session.output.document(report)
  if (forMs === 0) session.output.line(`${job} may run on this machine again`)
  else printEvictions(session, report.evictions?.slice(-1))
  printWarnings(session, report)
}

function printEvictions({ output }: Session, evictions: LendingReport['evictions'] = []): void {
  for (const { job, untilMs } of evictions) output.line(`${shortJobId(job)} is evicted until ${timeText(untilMs)}`)
}

/** Shortens a job id, and keeps an element's index. */
function shortJobId(id: string): string {
  return id.replace(/^(.{10})[^_]*/, '$1')
}
