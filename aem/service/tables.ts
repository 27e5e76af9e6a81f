import type { Host, Table, TableRow } from '../../overlay/contract/index.ts'
import { tableColumns } from '../../overlay/index.ts'
import { wallMsOf } from '../accounting/index.ts'
import type { BackEnd } from '../execution/index.ts'
import {
  cpuMsOf,
  describeUnavailableLog,
  exitCodeOf,
  hideFailure,
  isFinal,
  jobNumberOf,
  parseUnitId,
  submittedIdOf,
  viewOf,
  type JobAgent,
  type JobLogStatus,
  type JobView,
  type LogGroups,
} from '../protocol/index.ts'
import type { DiskArchive, UsageLedger } from '../store/index.ts'
import { summaryOf, unitInterruptionOf } from './api/index.ts'
import { isState, seesFailures } from './http/index.ts'

export interface TableSources {
  readonly host: Pick<Host, 'self' | 'nodes' | 'trust'>
  readonly agent: Pick<JobAgent, 'view' | 'views' | 'running'>
  readonly launcher: Pick<BackEnd, 'readings' | 'usageOf' | 'isFrozen' | 'isSuspended'>
  readonly logGroups: Pick<LogGroups, 'waitForTakeover' | 'statuses'>
  readonly archive: Pick<DiskArchive, 'logs'>
  readonly ledger: Pick<UsageLedger, 'read'>
}

const UNIT_COLUMNS = {
  unit_id: ['TEXT', 'Unit id'],
  job_id: ['TEXT', 'Its job or array, as in `jobs.id`'],
  name: ['TEXT', "The job's name"],
  owner: ['TEXT', 'Member who submitted the job'],
  node: ['TEXT', "The unit's node"],
  attempt: ['INTEGER', 'Attempt of the job'],
  cores: ['INTEGER', 'Allocated cores'],
  memory: ['INTEGER', 'Allocated memory, or NULL'],
  started_at: ['REAL', 'When it started'],
  cpu_seconds: ['REAL', 'CPU time used'],
} as const
const ID_COLUMNS = { owner_id: ['TEXT', "The owner's id"], node_id: ['TEXT', "The node's id"] } as const

/** Returns the job plugin's SQL tables. They have only what `roost ps`, `top` and `usage` show. */
export function jobTables(sources: TableSources): readonly Table[] {
  return [jobsTable(sources), unitsTable(sources), usageTable(sources)]
}

function jobsTable({ host, agent, launcher, logGroups, archive }: TableSources): Table {
  return {
    name: 'jobs',
    description: 'All jobs that are still on record; an array is one row',
    key: 'id',
    columns: tableColumns({
      id: ['TEXT', 'Job id'],
      number: ['INTEGER', 'The numeric id, as in `SLURM_JOB_ID`'],
      name: ['TEXT', 'Job name'],
      owner: ['TEXT', 'Member who owns it'],
      state: ['TEXT', 'State, as in `roost ps --state`'],
      reason: ['TEXT', 'Explanation of the state; only the owner and admins see why a job failed'],
      exit_code: ['INTEGER', 'NULL until it ends'],
      units: ['INTEGER', 'Number of units'],
      elements: ['INTEGER', 'Size of the array, or NULL'],
      submitted_at: ['REAL', 'When it was submitted'],
      started_at: ['REAL', 'When it started, or NULL'],
      ended_at: ['REAL', 'When it ended, or NULL'],
      labels: ['TEXT', "Labels as JSON: `labels ->> 'team'`"],
      node: ['TEXT', 'Node at which it was submitted'],
      ...ID_COLUMNS,
      interruption: ['TEXT', 'For a running job: `frozen`, `suspended`, `out-of-contact`, `starved` or NULL'],
      status: ['TEXT', 'What `roost ps` shows, such as `running`, `frozen` or `cancelling`'],
    }),
    async *rows({ bounds, report, reader }) {
      await logGroups.waitForTakeover()
      for (const log of logGroups.statuses())
        if (log.isControlled || !hasLeftGrid(log, host))
          report({ id: log.home, ...(!log.isControlled && { problem: describeUnavailableLog(log, host) }) })
      const namesOf = namer(host)
      const rowOf = (view: JobView): TableRow => {
        const job = summaryOf(view, { nodes: host.nodes, agent, launcher })
        return {
          id: job.id,
          number: jobNumberOf(job.id),
          name: job.name,
          state: job.state,
          status: job.status,
          interruption: job.interruption,
          reason: (seesFailures(host.trust, reader, job.owner) ? job : hideFailure(job)).reason,
          exit_code: job.exitCode,
          units: job.unitsCount,
          elements: view.array?.indexes.length,
          submitted_at: seconds(job.submittedAtMs),
          started_at: seconds(job.startedAtMs),
          ended_at: seconds(job.endedAtMs),
          labels: job.labels,
          ...namesOf(host.trust.handovers?.().get(job.owner)?.heir ?? job.owner, job.controller),
        }
      }
      const views = agent.views()
      for (const view of views) if (!view.reserved) yield rowOf(view)
      if (bounds.get('state')?.values?.some((state) => isState(state) && isFinal(state)) === false) return
      const controlled = new Set(views.map(({ id }) => id))
      for await (const log of archive.logs()) {
        const view = viewOf(log)
        if (view && !view.reserved && !controlled.has(view.id)) yield rowOf(view)
      }
    },
  }
}

/** Returns whether a job log has gone for good, with its submit node and too many of its replicas for a quorum. */
function hasLeftGrid({ home, replicas }: JobLogStatus, { trust }: TableSources['host']): boolean {
  const isRemoved = (node: string): boolean => trust.isNodeRemoved?.(node) === true
  return isRemoved(home) && 2 * replicas.filter(isRemoved).length >= replicas.length
}

function unitsTable({ host, agent, launcher }: TableSources): Table {
  return {
    name: 'units',
    description: 'The units that are running now; finished ones are in usage',
    columns: tableColumns({
      ...UNIT_COLUMNS,
      gpus: ['INTEGER', 'Allocated GPUs, including shared ones'],
      used_cores: ['REAL', 'Busy cores at the last sample'],
      used_memory: ['INTEGER', 'Memory in use at the last sample'],
      processes: ['INTEGER', 'Processes at the last sample'],
      metrics: ['TEXT', 'The values that the program reports, as JSON'],
      ...ID_COLUMNS,
      interruption: ['TEXT', '`frozen`, `suspended`, `starved` or NULL'],
    }),
    *rows() {
      const [readings, namesOf] = [launcher.readings(), namer(host)]
      for (const { order, startedAtMs, metrics } of agent.running()) {
        if (order.reserved) continue
        const reading = readings.get(order.unitId)
        yield {
          ...unitFields(order),
          started_at: seconds(startedAtMs),
          cpu_seconds: seconds(cpuMsOf(launcher.usageOf?.(order.unitId) ?? {})),
          gpus: order.devices?.length ?? order.gpus?.count ?? 0,
          used_cores: reading?.cores,
          used_memory: reading?.memoryBytes,
          processes: reading?.processesCount,
          metrics,
          interruption: unitInterruptionOf(order.unitId, launcher, host.nodes.get(host.self)?.attributes),
          ...namesOf(order.owner, host.self),
        }
      }
    },
  }
}

function usageTable({ host, ledger }: TableSources): Table {
  return {
    name: 'usage',
    description: 'The accounting records, one per finished unit',
    key: 'unit_id',
    columns: tableColumns({
      ...UNIT_COLUMNS,
      ended_at: ['REAL', 'When it ended'],
      exit_code: ['INTEGER', 'Exit status'],
      wall_seconds: ['REAL', 'Elapsed time'],
      core_seconds: ['REAL', 'Elapsed time multiplied by `cores`'],
      gpus: ['REAL', 'Allocated GPUs; a shared one counts as a fraction'],
      peak_memory: ['INTEGER', 'Highest sampled memory use'],
      read_bytes: ['INTEGER', 'Read from disk'],
      written_bytes: ['INTEGER', 'Written to disk'],
      ...ID_COLUMNS,
    }),
    async *rows({ bounds }) {
      const { min = 0, max = Infinity } = bounds.get('ended_at') ?? {}
      const namesOf = namer(host)
      const period = { fromMs: Math.max(0, Math.floor(1_000 * min)), untilMs: Math.max(0, Math.ceil(1_000 * max) + 1) }
      for await (const record of ledger.read(period))
        yield {
          ...unitFields(record),
          started_at: seconds(record.startedAtMs),
          cpu_seconds: seconds(cpuMsOf(record.usage)),
          ended_at: seconds(record.endedAtMs),
          exit_code: exitCodeOf({ state: 'exited', exit: record.exit }),
          wall_seconds: seconds(wallMsOf(record)),
          core_seconds: seconds(record.cores * wallMsOf(record)),
          gpus: (record.milliGpus ?? 0) / 1_000,
          peak_memory: record.usage.memoryBytes,
          read_bytes: record.usage.readBytes,
          written_bytes: record.usage.writtenBytes,
          ...namesOf(record.owner, record.node),
        }
    },
  }
}

function unitFields(unit: { unitId: string; name: string; cores: number; memoryBytes?: number | undefined }): TableRow {
  const { jobId, attempt } = parseUnitId(unit.unitId) ?? {}
  return {
    unit_id: unit.unitId,
    job_id: jobId && submittedIdOf(jobId),
    attempt,
    name: unit.name,
    cores: unit.cores,
    memory: unit.memoryBytes,
  }
}

/** Returns a function that fills the columns for an owner and a node. The roster names nodes that are long gone. */
function namer({ nodes, trust }: TableSources['host']): (owner: string, node: string) => TableRow {
  const names = new Map([...(trust.members?.nodes?.() ?? []), ...nodes.list()].map(({ id, name }) => [id, name]))
  return (owner, node) => ({
    owner: trust.members?.get(owner)?.name ?? owner,
    owner_id: owner,
    node: names.get(node) || node,
    node_id: node,
  })
}

function seconds(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : ms / 1_000
}
