import { readFileSync } from 'node:fs'

const NAMES = [
  'apply-whiteouts.sh',
  'batch-control.sh',
  'build-environment.sh',
  'check-gpu.cjs',
  'check-job.sh',
  'close-descriptors.pl',
  'connect-runner.pl',
  'connect.pl',
  'console.pl',
  'enter-cgroup.sh',
  'enter-unit.pl',
  'extract-layer.sh',
  'finish-image.sh',
  'first-pid.pl',
  'first-pid.sh',
  'fork-server.pl',
  'isolate.sh',
  'leftovers.sh',
  'lower-priority.sh',
  'mark.sh',
  'network/guard.pl',
  'network/namespace.pl',
  'network/refusals.pl',
  'network/relay.pl',
  'network/system.pl',
  'reap.sh',
  'report-orphans.sh',
  'runner.pl',
  'set-times.pl',
  'sftp-server.pl',
  'shim.pl',
  'shim.sh',
  'start-unit.sh',
  'tasks/exec-task.sh',
  'tasks/hold.sh',
  'tasks/module.sh',
  'tasks/mpi.sh',
  'tasks/rank.sh',
  'tasks/spool.sh',
  'tasks/srun.sh',
  'tasks/step.sh',
  'tasks/supervise.sh',
  'unpack-environment.sh',
  'watch-exit.pl',
  'watch-leftovers.sh',
] as const

/**
 * The text of each script in this folder, without comment lines. Scripts are passed to `sh -c` and `perl -e`, because
 * sandboxes and batch hosts cannot see roost's installation. The bundler replaces this module with its value.
 */
export const SCRIPTS = Object.fromEntries(
  NAMES.map((name) => [name, readFileSync(new URL(name, import.meta.url), 'utf8').replaceAll(/^ *#.*\n/gm, '')]),
) as Readonly<Record<(typeof NAMES)[number], string>>
