import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { redirectVariables } from '../results/index.ts'
import type { UnitOrder } from '../../protocol/index.ts'
import { findSystemPerl } from '../exit-watch.ts'
import { withLeftoverSettings } from '../leftovers.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { perlConstants, type ShimOptions } from '../shim/index.ts'
import { systemCall } from '../system/index.ts'
import type { Unit } from '../unit.ts'

/** The fields that need nothing for each element but its command and variables. Any other field rules runners out. */
const SERVED_FIELDS: ReadonlySet<string> = new Set<keyof UnitOrder>([
  ...(['unitId', 'jobId', 'name', 'index', 'count', 'array', 'attempt', 'controller', 'holders', 'owner'] as const),
  ...(['peers', 'leaseMs', 'frozenMsMax', 'cores', 'requestsOneCore', 'memoryBytes', 'seesGpus', 'priority'] as const),
  ...(['run', 'items', 'env', 'envFrom', 'secrets', 'limits', 'isolate', 'inputs', 'folder', 'outputs'] as const),
  ...(['workdir', 'volumes', 'loans', 'writtenBy', 'revision', 'queue', 'hasFormerDefaults', 'keepers'] as const),
])
/** A shorter time limit could expire while a runner is idle. */
const TIME_LIMIT_MS_MIN = 5_000
/** A smaller sandbox is examined after each element in less time than it takes to watch it. */
const WATCHED_COUNT_MIN = 32

const RUNNER =
  perlConstants({
    SYS_dup3: systemCall('dup3'),
    SYS_inotify_add_watch: systemCall('inotify_add_watch'),
    SYS_inotify_init: systemCall('inotify_init1'),
    SYS_prctl: systemCall('prctl'),
    SYS_signalfd: systemCall('signalfd4'),
    SYS_sigprocmask: systemCall('rt_sigprocmask'),
    SYS_wait4: systemCall('wait4'),
  }) + withLeftoverSettings(SCRIPTS['runner.pl'])

/** Returns whether runners can serve the elements of this unit's array, on a machine that has the Perl shim. */
export function suitsRunners(order: UnitOrder): boolean {
  const { timeMs = Infinity } = order.limits
  const isPlain = Object.keys(order).every((name) => SERVED_FIELDS.has(name)) && !redirectVariables(order)
  return isPlain && timeMs >= TIME_LIMIT_MS_MIN && findSystemPerl() !== undefined
}

/** Returns the options with which a shim starts a runner. The runner relays its elements' output itself. */
export function runnerCommand({ directory, confinement }: Unit, cwd: string): Partial<ShimOptions> {
  const perl = findSystemPerl() ?? 'perl'
  return {
    console: [perl, '-e', SCRIPTS['connect-runner.pl'], '--', directory!.path],
    run: [perl, '-e', RUNNER, '--', directory!.work, cwd, confinement ? '1' : ''],
    needsFiles: true,
  }
}

/** Returns whether a runner should watch its sandbox. A runner on every core may take half of a user's watches. */
export function shouldWatch(entriesCount: number): boolean {
  if (entriesCount < WATCHED_COUNT_MIN) return false
  try {
    return 2 * availableParallelism() * entriesCount <= Number(readFileSync('/proc/sys/fs/inotify/max_user_watches'))
  } catch {
    return false
  }
}
