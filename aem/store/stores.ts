import { parseJobEvent, type JobEvent, type JobStore } from '../protocol/index.ts'
import type { Database } from './database.ts'
import type { InputFiles } from '../data/store/index.ts'
import { NumberedLogs } from './numbered-log.ts'
import { UnitLogs } from './unit-logs.ts'

/** Opens the store for unreplicated job logs. */
export function openJobLogs(database: Database): JobStore {
  const logs = new NumberedLogs<JobEvent>(database, 'job', parseJobEvent)
  return {
    append: (jobId, events) => logs.append(jobId, events),
    read: (jobId, fromNumber, count) => logs.read(jobId, fromNumber, count),
    list: () => logs.list(),
    remove: (jobId) => logs.remove(jobId),
  }
}

/** Wraps a job store so that removing a job also removes its input files. */
export function withInputs(logs: JobStore, inputs: InputFiles): JobStore {
  return {
    ...logs,
    // Remove the log last. A crash in between leaves a job without inputs, which is safe only for finished jobs.
    remove: async (jobId) => {
      await inputs.remove(jobId)
      await logs.remove(jobId)
    },
  }
}

/** Opens the store for the logs of this node's units. */
export function openUnitStore(database: Database): UnitLogs {
  return new UnitLogs(database)
}
