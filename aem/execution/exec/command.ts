import { readFileSync } from 'node:fs'
import { RoostError } from '../../../overlay/index.ts'
import type { UnitOrder } from '../../protocol/index.ts'
import type { Cgroup } from '../cgroup/index.ts'
import { enterView, guardPrefix, hasCompleteView, packEnvironment } from '../isolation/index.ts'
import { helperPath } from '../system/index.ts'
import { findProcesses } from '../unit-processes.ts'
import type { Confinement, UnitDirectory } from '../unit-directory.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { visibleFolderOf } from '../environment.ts'
import { hostViewOf } from '../mounts/index.ts'

/** What `roost exec` needs to know about a running unit. */
export interface RunningUnit {
  readonly order: UnitOrder
  readonly directory: UnitDirectory
  readonly cgroup: Cgroup | undefined
  readonly confinement: Confinement | undefined
  /** A prefix that gives a command the unit's priority. */
  readonly priority?: readonly string[] | undefined
  /** The unit's initial environment. */
  readonly env: Readonly<Record<string, string>>
  /** How to reach the unit if it runs on another host. */
  readonly remoteAccess?: RemoteAccess
  /** Keeps the command outside the root of the unit's container, where the node's programs are visible. */
  readonly usesHostPrograms?: boolean
}

interface RemoteAccess {
  /** Returns a prefix that runs a command on the unit's host. */
  before(options: { readonly hasTerminal: boolean }): readonly string[]
  /** The environment that the prefix needs. */
  readonly env: Readonly<Record<string, string>>
}

/** A wrapped command and the environment for its wrappers. */
interface WrappedCommand {
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string>>
}

/** Wraps a command so that it runs in a unit's sandbox, environment, cgroup and namespaces. */
export function wrapForUnit(
  unit: RunningUnit,
  command: readonly string[],
  { hasTerminal }: { readonly hasTerminal: boolean },
): WrappedCommand {
  const { order, directory, cgroup, confinement, env, remoteAccess: remote } = unit
  const { packed, unpack } = packEnvironment(env)
  const groupFiles = (cgroup?.shimLines ?? []).flatMap(([what, file]) => (what === 'enter' ? [file] : []))
  const enter = confinement
    ? enterView(processWithin(directory), {
        isContainer: confinement.image !== undefined,
        cwd: visibleFolderOf(order, directory),
        user: confinement.user,
        ...(unit.usesHostPrograms && { isContainer: false, cwd: '/' }),
      })
    : [...(order.mounts ? hostViewOf(directory, visibleFolderOf(order, directory)) : []), ...unpack]
  const before = remote?.before({ hasTerminal }) ?? []
  const argv = [
    ...before,
    '/bin/sh',
    '-c',
    SCRIPTS['enter-cgroup.sh'],
    'roost-exec',
    groupFiles.join('\n'),
    ...(unit.priority ?? []),
    ...(confinement?.guard ? guardPrefix('session', confinement.guard.relay) : []),
    ...enter,
    ...command,
  ]
  return { argv, env: { ...remote?.env, ...packed, PATH: helperPath(), ROOST_SANDBOX: directory.work } }
}

/**
 * Finds process 1 of an isolated unit's PID namespace, which lives as long as the namespace. Throws `CONFLICT` until the
 * isolation is complete.
 */
function processWithin(directory: UnitDirectory): number {
  // Only ancestry counts: another unit could put this sandbox in its environment, and receive the session's secrets.
  const trace = { group: directory.group, shim: directory.shim, sandbox: undefined }
  const within = findProcesses(trace).find(({ pid }) => {
    try {
      // NSpid lists a process's ids from our namespace inwards (proc(5)).
      return /^NSpid:\t\d+\t1$/m.test(readFileSync(`/proc/${pid}/status`, 'utf8')) && hasCompleteView(pid)
    } catch {
      return false
    }
  })
  if (within === undefined) throw new RoostError('CONFLICT', 'the unit is still starting')
  return within.pid
}
