import { isFinal, type JobState } from '../../protocol/index.ts'
import type { JobSummary } from '../../service/index.ts'
import { usageError } from '../../slurm/index.ts'

/** Slurm's job states and their abbreviations. No job here reaches those from BOOT_FAIL on, but filters may name them. */
export const STATE_CODES = {
  PENDING: 'PD',
  RUNNING: 'R',
  SUSPENDED: 'S',
  COMPLETING: 'CG',
  COMPLETED: 'CD',
  CANCELLED: 'CA',
  FAILED: 'F',
  TIMEOUT: 'TO',
  NODE_FAIL: 'NF',
  OUT_OF_MEMORY: 'OOM',
  BOOT_FAIL: 'BF',
  CONFIGURING: 'CF',
  DEADLINE: 'DL',
  PREEMPTED: 'PR',
  REQUEUED: 'RQ',
  REQUEUE_FED: 'RF',
  REQUEUE_HOLD: 'RH',
  RESIZING: 'RS',
  RESV_DEL_HOLD: 'RD',
  REVOKED: 'RV',
  SIGNALING: 'SI',
  SPECIAL_EXIT: 'SE',
  STAGE_OUT: 'SO',
  STOPPED: 'ST',
} as const

export type SlurmState = keyof typeof STATE_CODES

/** A job counts as pending until its process has started, so a running one can always be signalled. */
export const SLURM_STATES: Readonly<Record<JobState, SlurmState>> = {
  submitted: 'PENDING',
  queued: 'PENDING',
  held: 'PENDING',
  matched: 'PENDING',
  'staging-in': 'PENDING',
  running: 'RUNNING',
  'staging-out': 'RUNNING',
  suspended: 'SUSPENDED',
  done: 'COMPLETED',
  failed: 'FAILED',
  cancelled: 'CANCELLED',
  timeout: 'TIMEOUT',
  lost: 'NODE_FAIL',
}

/** Translates the status of a job, or of its elements in one `state`. Slurm calls a frozen job suspended too. */
export function slurmStateOf(
  state: JobState,
  { interruption, cancelling }: Pick<JobSummary, 'interruption' | 'cancelling'>,
): SlurmState {
  if (cancelling && !isFinal(state)) return 'COMPLETING'
  const isStill = state === 'running' && (interruption === 'frozen' || interruption === 'suspended')
  return isStill ? 'SUSPENDED' : SLURM_STATES[state]
}

export const ACTIVE_STATES: readonly SlurmState[] = ['PENDING', 'RUNNING', 'SUSPENDED', 'COMPLETING']

/** Returns whether a job that has ended can be in this state. */
export function isEndState(state: SlurmState): boolean {
  return state === 'OUT_OF_MEMORY' || (Object.values(SLURM_STATES).includes(state) && !ACTIVE_STATES.includes(state))
}

/** Parses the names or abbreviations of states, or `all`. */
export function parseStates(names: readonly string[]): SlurmState[] {
  return names.flatMap((name) => {
    const states = Object.entries(STATE_CODES).filter((spellings) => [...spellings, 'ALL'].includes(name.toUpperCase()))
    if (states.length > 0) return states.map(([state]) => state as SlurmState)
    throw usageError(`Invalid job state specified: ${name}; expected one of ${Object.keys(STATE_CODES).join(', ')}`)
  })
}
