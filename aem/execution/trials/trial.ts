import { readFile, rm } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Log } from '../../../overlay/contract/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import { describeExit, unitIdOf, type UnitExit, type UnitOrder } from '../../protocol/index.ts'
import type { HostCapabilities, OwnerRules } from '../host-capabilities.ts'
import type { SharedMount } from '../isolation/index.ts'
import { LocalLauncher } from '../local-launcher.ts'

/**
 * A trial is a unit of an imaginary member. It gets the isolation, user and limits of any other member's unit, but has a
 * launcher of its own, so it appears in no queue, log or account.
 */

export interface TrialHost {
  readonly self: PeerId
  /** A directory that exists only during a trial. */
  readonly root: string
  readonly log: Log
  readonly capabilities: HostCapabilities
}

export interface TrialResult {
  readonly exit: UnitExit
  readonly stdout: string
  /** How the unit ended, with the first line of its errors. */
  readonly ending: string
}

export const TRIAL_MEMBER = 'roost-doctor'
const JOB_ID = '0'.repeat(26)
const TIME_MS = 60_000
/** How long a trial is waited for. A process that is stuck in a driver survives its time limit. */
const WAIT_MS = TIME_MS + 15_000

export function isTrialIsolated({ rules, users }: HostCapabilities): boolean {
  return rules?.isolates(TRIAL_MEMBER) === true || users !== undefined
}

/** Runs a trial to its end. If it is isolated, it sees `mounts` too. Throws if it cannot be started. */
export async function runTrial(
  { self, root, log, capabilities }: TrialHost,
  job: Pick<UnitOrder, 'run'> & Partial<UnitOrder>,
  mounts: readonly SharedMount[] = [],
): Promise<TrialResult> {
  const { rules, users } = capabilities
  const ended = Promise.withResolvers<UnitExit>()
  const launcher = new LocalLauncher({
    // The node's own launcher serves the port registry under its id.
    self: `${self}-trial`,
    root,
    log,
    capabilities: {
      ...capabilities,
      // At a guest's priority, a busy machine could make a trial time out.
      priority: undefined,
      // Members get their ids from the other end of the range.
      users: users && { ...users, ids: { ...users.ids, first: users.ids.last } },
      ...(rules && { rules: withMounts(rules, mounts) }),
    },
    fetchInput: () => Promise.reject(new Error('a trial has no inputs')),
    onExit: (_unitId, exit) => ended.resolve(exit),
  })
  const unitId = unitIdOf(JOB_ID, 1, 0)
  try {
    await launcher.start({
      ...{ unitId, jobId: JOB_ID, name: 'doctor', index: 0, count: 1, attempt: 1, owner: TRIAL_MEMBER },
      ...{ controller: self, peers: [self], env: {}, cores: 1, inputs: [], outputs: [] },
      ...job,
      limits: { timeMs: TIME_MS, ...job.limits },
    })
    const exit = await Promise.race([ended.promise, sleep<UnitExit>(WAIT_MS, { kind: 'timeout' }, { ref: false })])
    const directory = launcher.directoryOf(unitId)
    const stdout = await readFile(directory.stream('stdout'), 'utf8')
    const error = /\S.{0,200}/.exec(await readFile(directory.stream('stderr'), 'utf8'))?.[0]
    await launcher.forget(unitId)
    return { exit, stdout, ending: describeExit(exit) + (error ? `: ${error}` : '') }
  } finally {
    launcher.close()
    await rm(root, { recursive: true, force: true, maxRetries: 3 })
  }
}

function withMounts(rules: OwnerRules, mounts: readonly SharedMount[]): OwnerRules {
  return {
    refusalFor: (member) => rules.refusalFor(member),
    isolates: (member) => rules.isolates(member),
    networkOf: (order) => rules.networkOf(order),
    accountOf: () => undefined,
    unallocatedGpusOf: () => [],
    mounts: () => [...rules.mounts(), ...mounts],
  }
}
