import type { JobState } from './events.ts'

/** The names of a job state in other grid and batch systems. */
export interface StateNames {
  /** gLite Logging and Bookkeeping (L&B), status.T. `doneCode` is its `done_code`, the result of a `Done` job. */
  readonly lb: string
  readonly doneCode?: 'OK' | 'FAILED' | 'CANCELLED'
  /** OGSA Basic Execution Service 1.0 (GFD.108), bes-factory.xsd. */
  readonly bes: string
  /** DRMAA 2 (GFD.231), `drmaa2_jstate`. */
  readonly drmaa2: string
  /** ARC's A-REX, GMJob.cpp. */
  readonly arc: string
  /** CREAM, as listed in L&B's status.T. */
  readonly cream: string
}

/**
 * Maps job states to those of other systems. If there is no exact match, it uses the state that agrees on whether the
 * job may still run, whether it is running, and how it ended.
 *
 * - In L&B, `Ready` means matched and `Scheduled` means accepted by the nodes. In BES, `Running` includes staging. Both
 *   treat suspension as a flag on a running job.
 * - In L&B, `Aborted` means that the system stopped or lost the job. A failed program is `Done`, with a `done_code`.
 * - DRMAA2 has two final states, and every unsuccessful job is `FAILED`.
 */
export const STATE_NAMES: Readonly<Record<JobState, StateNames>> = {
  submitted: { lb: 'Submitted', bes: 'Pending', drmaa2: 'QUEUED', arc: 'ACCEPTED', cream: 'registered' },
  queued: { lb: 'Waiting', bes: 'Pending', drmaa2: 'QUEUED', arc: 'ACCEPTED', cream: 'pending' },
  held: { lb: 'Waiting', bes: 'Pending', drmaa2: 'QUEUED_HELD', arc: 'ACCEPTED', cream: 'held' },
  matched: { lb: 'Ready', bes: 'Pending', drmaa2: 'QUEUED', arc: 'SUBMIT', cream: 'pending' },
  'staging-in': { lb: 'Scheduled', bes: 'Running', drmaa2: 'QUEUED', arc: 'PREPARING', cream: 'idle' },
  running: { lb: 'Running', bes: 'Running', drmaa2: 'RUNNING', arc: 'INLRMS', cream: 'really-running' },
  suspended: { lb: 'Running', bes: 'Running', drmaa2: 'SUSPENDED', arc: 'INLRMS', cream: 'held' },
  'staging-out': { lb: 'Running', bes: 'Running', drmaa2: 'RUNNING', arc: 'FINISHING', cream: 'running' },
  done: { lb: 'Done', doneCode: 'OK', bes: 'Finished', drmaa2: 'DONE', arc: 'FINISHED', cream: 'done-ok' },
  failed: { lb: 'Done', doneCode: 'FAILED', bes: 'Failed', drmaa2: 'FAILED', arc: 'FINISHED', cream: 'done-failed' },
  cancelled: { lb: 'Cancelled', bes: 'Cancelled', drmaa2: 'FAILED', arc: 'FINISHED', cream: 'cancelled' },
  timeout: { lb: 'Aborted', bes: 'Failed', drmaa2: 'FAILED', arc: 'FINISHED', cream: 'aborted' },
  lost: { lb: 'Aborted', bes: 'Failed', drmaa2: 'FAILED', arc: 'FINISHED', cream: 'aborted' },
}

/**
 * States that are final in roost but not in L&B and A-REX, which keep a job open until its output is fetched or deleted
 * (`Cleared`, `DELETED`).
 */
export const ENDED_BUT_KEPT: Readonly<Record<'lb' | 'arc', string>> = { lb: 'Done', arc: 'FINISHED' }
