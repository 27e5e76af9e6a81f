import type { Command } from 'commander'

/** The heading of the last section of `roost --help`, which includes the commands of third-party plugins. */
export const OTHER_COMMANDS = 'Other commands:'

/** The sections of `roost --help`, with the most used first. The commands of a disabled plugin are left out. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Jobs:': ['run', 'submit', 'ps', 'logs', 'show', 'why', 'wait', 'get', 'cancel', 'rerun', 'exec', 'ssh', 'slurm'],
  'Files:': ['fs'],
  'Machines:': ['nodes', 'find', 'attributes', 'top', 'node', 'fleet'],
  'Monitoring:': ['ui', 'metrics', 'sql', 'alerts', 'prometheus'],
  'Setup and administration:': [
    'up',
    'down',
    'service',
    'status',
    'doctor',
    'recover',
    'invite',
    'join',
    'deploy',
    'leave',
    'backup',
    'restore',
    'context',
    'net',
    'vo',
  ],
  'Job control:': [
    'hold',
    'release',
    'suspend',
    'resume',
    'requeue',
    'signal',
    'resize',
    'checkpoint',
    'migrate',
    'restart',
    'attach',
  ],
  'Scheduling and accounting:': ['reserve', 'usage', 'history', 'forgive'],
  'Services and events:': ['app', 'topic', 'object', 'space', 'events', 'event'],
  'Tools:': ['api', 'sdk', 'dev', 'sim', 'expr', 'job', 'tes', 'completion'],
}

/** Sorts the top-level commands into the sections of `roost --help`. */
export function groupByTask(program: Command): void {
  const grouped = Object.entries(GROUPS).flatMap(([heading, names]) =>
    names.flatMap((name) => program.commands.find((command) => command.name() === name)?.helpGroup(heading) ?? []),
  )
  // Commander prints sections and commands in the order of this array.
  Object.assign(program.commands, [...new Set([...grouped, ...program.commands])])
}
