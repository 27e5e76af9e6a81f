import { readFileSync } from 'node:fs'
import type { UnitOrder } from '../../protocol/index.ts'
import type { Cgroup } from '../cgroup/index.ts'
import type { Confinement } from '../confinement.ts'
import { enterView, packEnvironment } from '../isolation/index.ts'
import { findProcesses } from '../unit-processes.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { SCRIPTS } from '../scripts/index.ts'

/** A unit that runs, as far as another program has to know it to run beside its own. */
export interface RunningUnit {
  readonly order: UnitOrder
  readonly directory: UnitDirectory
  readonly cgroup: Cgroup | undefined
  readonly confinement: Confinement | undefined
  /** What the unit began with. */
  readonly env: Readonly<Record<string, string>>
  /** Where it runs on another host, what brings a program there. */
  readonly way?: Way
}

export interface Way {
  /** Runs what is written after it there. */
  before(options: { readonly hasTerminal: boolean }): readonly string[]
  /** What that needs itself. */
  readonly env: Readonly<Record<string, string>>
}

/** A program with its arguments, and the environment of whatever brings it to its place. */
export interface Entering {
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string>>
}

/** The command as a program of the unit: in its sandbox, with its environment, its control group, and what it sees of the machine. */
export function entering(
  unit: RunningUnit,
  command: readonly string[],
  { hasTerminal }: { readonly hasTerminal: boolean },
): Entering {
  const { directory, cgroup, confinement, env, way: there } = unit
  const { packed, unpack } = packEnvironment(env)
  const groupFiles = (cgroup?.shimLines ?? []).flatMap(([what, file]) => (what === 'enter' ? [file] : []))
  const way = confinement
    ? enterView(processWithin(directory), {
        isContainer: confinement.image !== undefined,
        cwd: directory.work,
        user: confinement.user,
      })
    : unpack
  const before = there?.before({ hasTerminal }) ?? []
  const argv = [
    ...before,
    '/bin/sh',
    '-c',
    SCRIPTS['enter-cgroup.sh'],
    'roost-exec',
    groupFiles.join('\n'),
    ...way,
    ...command,
  ]
  const outerPath = process.env['PATH'] ?? '/usr/bin:/bin'
  return { argv, env: { ...there?.env, ...packed, PATH: outerPath, ROOST_SANDBOX: directory.work } }
}

/** The first process in the name space of an isolated unit, which is there for as long as that is. */
function processWithin(directory: UnitDirectory): number {
  const trace = { group: directory.group, shim: directory.shim, sandbox: directory.work }
  const within = findProcesses(trace).find(({ pid }) => {
    try {
      // Its ids from our name space inwards (proc(5)).
      return /^NSpid:\t\d+\t1$/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'))
    } catch {
      return false
    }
  })
  if (within === undefined) throw new Error('none of its processes is there yet')
  return within.pid
}
