import type { Command } from 'commander'
import type { CommandContext, CommandModule } from '../../overlay/contract/index.ts'
import type { AttachOptions } from './attach.ts'
import type { EventsOptions } from './events.ts'
import type { ExecOptions } from './exec.ts'
import type { GetOptions } from './get.ts'
import type { ListOptions } from './list.ts'
import type { LogsOptions } from './logs.ts'
import type { ReserveOptions } from './reserve.ts'
import type { RunOptions } from './run.ts'
import type { SubmitOptions } from './submit.ts'
import type { TopOptions } from './top.ts'
import type { UsageOptions } from './usage.ts'

export { submitJob } from './submission.ts'

/** Declares the job commands. Each implementation is loaded on first use. */
export const commands: CommandModule = {
  register(program, context) {
    registerSubmit(program, context)
    registerRun(program, context)
    registerLists(program, context)
    registerUse(program, context)
    registerWatching(program, context)
    registerActing(program, context)
    registerReserve(program, context)
  },
}

function registerSubmit(program: Command, context: CommandContext): void {
  program
    .command('submit')
    .description('submit a job file without waiting for it')
    .addHelpText('after', examples('submit job.yaml', 'submit --dry-run train.sbatch'))
    .argument('<file>', 'YAML, JSON, JSDL, JDL or a script with directives; `-` reads standard input')
    .option('--key <key>', 'idempotency key; submitting the same job with the same key returns the original id')
    .option('--dry-run', 'show the job and the nodes it would match, without submitting it')
    .action(async (file: string, options: SubmitOptions) =>
      (await import('./submit.ts')).submit(context, file, options),
    )
  program
    .command('job')
    .description('convert job files between formats')
    .addHelpText('after', examples('job convert job.jdl --to yaml'))
    .command('convert')
    .description('convert a job file to another format')
    .addHelpText('after', examples('job convert job.jdl --to yaml'))
    .argument('<file>', 'a job file in any format that `roost submit` accepts')
    .requiredOption('--to <format>', 'yaml, jsdl or jdl')
    .action(async (file: string, options: { to: string }) =>
      (await import('./convert.ts')).convert(context, file, options),
    )
}

function registerRun(program: Command, context: CommandContext): void {
  program
    .command('run')
    .description('run a command on the grid; streams its output and exits with its status')
    .addHelpText(
      'after',
      examples('run -- hostname', "run -n 4 --where 'Memory >= 16GiB' --in data.csv -- wc -l data.csv"),
    )
    .argument('<command...>', 'a program and its arguments; a single argument is run by the shell')
    .option('-w, --where <expression>', 'use only nodes that match this expression')
    .option('--rank <expression>', 'prefer nodes for which this expression is highest')
    .option('-n, --nodes <count>', 'number of units to start together, one per node', wholeNumber)
    .option('--spread <attribute>', 'spread units across values of this attribute if possible, for example Site')
    .option('--pack <attribute>', 'keep units on nodes with the same value of this attribute if possible')
    .option('-a, --array <indexes>', 'run once per index, for example 1-100, 0-99:2 or 1-10000%50 (50 at a time)')
    .option('-c, --cores <count>', 'cores to allocate to each unit', wholeNumber)
    .option('--memory <size>', 'memory to allocate to each unit, for example 8GiB')
    .option('--memory-limit <size>', 'memory limit for each unit')
    .option('--time <duration>', 'time limit for each unit, for example 90s or 2h')
    .option('--disk-limit <size>', "disk space limit for each unit's sandbox")
    .option('--processes <count>', 'limit on processes and threads for each unit', wholeNumber)
    .option('--isolate', 'restrict the job to its sandbox and read-only system files, with no network')
    .option('--network', 'allow network access with --isolate')
    .option('--container <image>', 'run in a container image that nodes offer or that is passed with --in')
    .option('--retry <count>', 'number of retries after a unit fails', wholeNumber)
    .option('--retry-codes <codes>', 'with --retry, retry only on these comma-separated exit codes')
    .option('--retry-node-loss <count>', 'number of retries after a node is lost', wholeNumber)
    .option('--on-node-loss <what>', '`rerun` the job elsewhere, or `wait` for the node')
    .option('--priority <number>', 'queue priority; higher runs first (default: 0)', anyWholeNumber)
    .option('--queue-timeout <duration>', 'maximum time to wait for nodes')
    .option('--checkpoint', 'enable checkpoints; the program must be able to resume from the files in its sandbox')
    .option('--checkpoint-every <duration>', 'enable checkpoints and take one at this interval')
    .option('--reservation <reservation>', 'run on the resources of this reservation')
    .option('--sample <duration>', "record each unit's resource usage in the job log at this interval, for example 30s")
    .option('--name <name>', 'job name')
    .option('--in <file>', "copy a local file or VOLUME:/PATH into each unit's sandbox (repeatable)", collect)
    .option('--out <pattern>', 'output files to keep for `roost get` (repeatable)', collect)
    .option('--to <directory>', 'store output files in a new directory on a volume, for example home:/results/{job}')
    .option('--env <name=value>', 'set an environment variable (repeatable)', collect)
    .option('--label', 'prefix each output line with its unit, even if output is redirected')
    .action(async (words: string[], options: RunOptions) => (await import('./run.ts')).run(context, words, options))
}

function registerLists(program: Command, context: CommandContext): void {
  program
    .command('ps')
    .description('list jobs')
    .addHelpText('after', examples('ps', 'ps --all --user me --since 2h'))
    .option('-a, --all', 'include finished jobs')
    .option('--state <states>', 'filter by state, for example queued,running')
    .option('--user <id>', "filter by the owner's key id, or `me`")
    .option('--label <name=value>', 'filter by label (repeatable)', collect)
    .option('--since <time>', 'show jobs submitted since this time, for example 2h or 2026-11-22T08:00')
    .option('--watch', 'refresh every 2 s until interrupted')
    .action(async (options: ListOptions) => (await import('./list.ts')).list(context, options))
  program
    .command('show')
    .description("show a job's units, attempts and events")
    .addHelpText('after', examples('show @last'))
    .argument('<job>', JOB)
    .option('--watch', 'refresh until the job ends')
    .action(async (job: string, options: { watch?: true }) => (await import('./show.ts')).show(context, job, options))
  program
    .command('why')
    .description('explain why a job is not running')
    .addHelpText('after', examples('why @last', 'why job.yaml --all'))
    .argument('<job|file>', `${JOB}; or a job file (a path containing \`.\` or \`/\`, or \`-\`)`)
    .option('-a, --all', 'list every node instead of grouping by reason')
    .action(async (subject: string, options: { all?: true }) =>
      (await import('./why.ts')).why(context, subject, options),
    )
}

function registerUse(program: Command, context: CommandContext): void {
  program
    .command('top')
    .description('show the current load of machines and units')
    .addHelpText('after', examples('top --every 5s'))
    .option('--every <duration>', 'refresh at this interval until interrupted (default on a terminal: 2s)')
    .option('--once', 'print once and exit')
    .action(async (options: TopOptions) => (await import('./top.ts')).top(context, options))
  program
    .command('usage')
    .description('report the resources used by finished units')
    .addHelpText('after', examples('usage --by job --since 30d', 'usage --records csv'))
    .option('--by <what>', 'group by user, job, node, day or month (default: user)')
    .option('--user <id>', "filter by the owner's key id, or `me`")
    .option('--job <job>', `filter by ${JOB}`)
    .option('--node <node>', 'filter by node name, id or id prefix')
    .option('--since <time>', 'count units that ended since this time, for example 30d or 2026-11-01')
    .option('--until <time>', 'count units that ended before this time')
    .option('--records <format>', 'export the signed records as json (one per line), csv or xml (OGF Usage Record 2.0)')
    .action(async (options: UsageOptions) => (await import('./usage.ts')).usage(context, options))
}

function registerWatching(program: Command, context: CommandContext): void {
  program
    .command('logs')
    .description("print a job's output")
    .addHelpText('after', examples('logs -f @last'))
    .argument('<job>', JOB)
    .option('-f, --follow', 'stream output until the job ends')
    .option('--unit <index>', 'show only this unit', wholeNumber)
    .option('--attempt <number>', 'show an earlier attempt', wholeNumber)
    .option('--label', 'prefix each line with its unit')
    .action(async (job: string, options: LogsOptions) => (await import('./logs.ts')).logs(context, job, options))
  program
    .command('events')
    .description("print a job's events")
    .addHelpText('after', examples('events -f @last'))
    .argument('<job>', JOB)
    .option('-f, --follow', 'stream events until the job ends')
    .option('--from <number>', 'the first event to print', wholeNumber, 1)
    .option('--name <names>', 'show only custom events with these names, for example half,done')
    .option('--exec <command>', 'run a shell command for each event, with ROOST_EVENT, ROOST_DATA and ROOST_UNIT set')
    .action(async (job: string, options: EventsOptions) => (await import('./events.ts')).events(context, job, options))
  program
    .command('wait')
    .description('wait for jobs to finish; exits with the status of the first unsuccessful one')
    .addHelpText('after', examples('wait @last'))
    .argument('<jobs...>', JOB)
    .action(async (jobs: string[]) => (await import('./wait.ts')).wait(context, jobs))
}

function registerActing(program: Command, context: CommandContext): void {
  program
    .command('exec')
    .description('run a command or a shell inside a running unit')
    .addHelpText('after', examples('exec @last', 'exec @last --unit 1 -- ls -l'))
    .argument('<job>', JOB)
    .argument('[command...]', 'a program and its arguments; a single argument is run by the shell (default: a shell)')
    .option('--unit <index>', 'the unit to run in (default: 0)', wholeNumber)
    .option('--no-terminal', 'do not allocate a terminal')
    .action(async (job: string, words: string[], options: ExecOptions) =>
      (await import('./exec.ts')).exec(context, job, words, options),
    )
  program
    .command('cancel')
    .description('cancel jobs')
    .addHelpText('after', examples("cancel @last --reason 'wrong input'"))
    .argument('<jobs...>', JOB)
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (jobs: string[], options: { reason?: string }) =>
      (await import('./cancel.ts')).cancel(context, jobs, options),
    )
  program
    .command('hold')
    .description('prevent queued jobs from starting')
    .addHelpText('after', examples('hold @last'))
    .argument('<jobs...>', JOB)
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (jobs: string[], options: { reason?: string }) =>
      (await import('./hold.ts')).hold(context, jobs, options),
    )
  program
    .command('release')
    .description('allow held jobs to start')
    .addHelpText('after', examples('release @last'))
    .argument('<jobs...>', JOB)
    .action(async (jobs: string[]) => (await import('./hold.ts')).release(context, jobs))
  program
    .command('suspend')
    .description('suspend running jobs; they keep their memory, and their time limits are paused')
    .addHelpText('after', examples('suspend @last'))
    .argument('<jobs...>', JOB)
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (jobs: string[], options: { reason?: string }) =>
      (await import('./suspend.ts')).suspend(context, jobs, options),
    )
  program
    .command('resume')
    .description('resume suspended jobs')
    .addHelpText('after', examples('resume @last'))
    .argument('<jobs...>', JOB)
    .action(async (jobs: string[]) => (await import('./suspend.ts')).resume(context, jobs))
  program
    .command('signal')
    .description('send a signal to a running job')
    .addHelpText('after', examples('signal @last USR1 --unit 0'))
    .argument('<job>', JOB)
    .argument('<signal>', 'signal name or number, for example USR1, TERM or 10')
    .option('--unit <index>', 'signal only this unit (repeatable)', (value, before: number[] = []) => [
      ...before,
      wholeNumber(value),
    ])
    .action(async (job: string, name: string, options: { unit?: number[] }) =>
      (await import('./signal.ts')).signal(context, job, name, options),
    )
  program
    .command('event')
    .description('send a custom event to a job')
    .addHelpText('after', examples('event @last reload settings.json'))
    .argument('<job>', JOB)
    .argument('<name>', 'event name')
    .argument('[data]', 'text to send with the event')
    .action(async (job: string, name: string, data?: string) =>
      (await import('./event.ts')).event(context, job, { name, data }),
    )
  program
    .command('resize')
    .description('add units to a running job or remove some')
    .addHelpText('after', examples('resize @last +2'))
    .argument('<job>', JOB)
    .argument('<size>', 'the new number of units (4), or a change (+2, -1)')
    .action(async (job: string, size: string) => (await import('./resize.ts')).resize(context, job, size))
  program
    .command('checkpoint')
    .description('checkpoint running jobs without stopping them')
    .addHelpText('after', examples('checkpoint @last'))
    .argument('<jobs...>', JOB)
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (jobs: string[], options: { reason?: string }) =>
      (await import('./checkpoint.ts')).checkpoint(context, jobs, options),
    )
  program
    .command('migrate')
    .description('checkpoint a job and resume it on other nodes')
    .addHelpText('after', examples('migrate @last --to lab-3'))
    .argument('<job>', JOB)
    .option('--to <node>', 'prefer this node if it has capacity (name, id or id prefix)')
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (job: string, options: { to?: string; reason?: string }) =>
      (await import('./checkpoint.ts')).migrate(context, job, options),
    )
  program
    .command('restart')
    .description('restart a job from a checkpoint; a finished job is resubmitted as a new one')
    .addHelpText('after', examples('restart @last --from 2'))
    .argument('<job>', JOB)
    .option('--from <checkpoint>', 'checkpoint number (default: the latest)', wholeNumber)
    .action(async (job: string, options: { from?: number }) =>
      (await import('./checkpoint.ts')).restart(context, job, options),
    )
  program
    .command('attach')
    .description('manage a local process as a job; it can then be monitored, suspended and cancelled')
    .addHelpText('after', examples('attach 4711 --name render'))
    .argument('<pid>', 'process id', wholeNumber)
    .option('--name <name>', "job name (default: the program's name)")
    .option('-c, --cores <count>', 'cores to allocate to the process', wholeNumber)
    .action(async (pid: number, options: AttachOptions) => (await import('./attach.ts')).attach(context, pid, options))
  program
    .command('forgive')
    .description('show or clear the node blocklist; nodes are blocked after jobs fail on them')
    .addHelpText('after', examples('forgive', 'forgive lab-3'))
    .argument('[nodes...]', 'node names, ids or id prefixes; omit to print the blocklist')
    .action(async (nodes: string[]) => (await import('./forgive.ts')).forgive(context, nodes))
  program
    .command('get')
    .description("download a job's output files")
    .addHelpText('after', examples('get @last --to results'))
    .argument('<job>', JOB)
    .argument('[names...]', 'files to download (default: all that the job lists in `stage: { out: [...] }`)')
    .option('--unit <index>', 'download only from this unit', wholeNumber)
    .option('--attempt <number>', 'download from an earlier attempt', wholeNumber)
    .option('--to <directory>', 'destination directory', '.')
    .option('--force', 'overwrite existing files')
    .action(async (job: string, names: string[], options: GetOptions) =>
      (await import('./get.ts')).get(context, job, names, options),
    )
}

function registerReserve(program: Command, context: CommandContext): void {
  const reserve = program
    .command('reserve')
    .description('reserve nodes in advance')
    .addHelpText('after', examples('reserve create -n 4 --for 2h', 'reserve ls'))
  reserve
    .command('create')
    .description('reserve nodes; fails unless all of them are free for that period')
    .addHelpText('after', examples('reserve create -n 4 --from 1h --for 2h --name class'))
    .requiredOption('--for <duration>', 'length of the reservation, for example 2h')
    .option('--from <time>', 'start time, for example 2h (from now) or 2026-11-22T08:00 (default: now)')
    .option('-w, --where <expression>', 'use only nodes that match this expression')
    .option('--rank <expression>', 'prefer nodes for which this expression is highest')
    .option('-n, --nodes <count>', 'number of nodes (default: 1)', wholeNumber)
    .option('-c, --cores <count>', 'cores per node (default: 1)', wholeNumber)
    .option('--memory <size>', 'memory per node, for example 8GiB')
    .option('--spread <attribute>', 'spread nodes across values of this attribute if possible, for example Site')
    .option('--pack <attribute>', 'choose nodes with the same value of this attribute if possible')
    .option('--name <name>', 'reservation name')
    .action(async (options: ReserveOptions) => (await import('./reserve.ts')).createReservation(context, options))
  reserve
    .command('ls')
    .description("list all users' reservations")
    .addHelpText('after', examples('reserve ls --all'))
    .option('-a, --all', 'include reservations that have ended')
    .action(async (options: { all?: true }) => (await import('./reserve.ts')).listReservations(context, options))
  reserve
    .command('show')
    .description("show a reservation's nodes and history")
    .addHelpText('after', examples('reserve show class'))
    .argument('<reservation>', RESERVATION)
    .action(async (name: string) => (await import('./reserve.ts')).showReservation(context, name))
  reserve
    .command('modify')
    .description("change a reservation's period or number of nodes")
    .addHelpText('after', examples('reserve modify class --for 3h'))
    .argument('<reservation>', RESERVATION)
    .option('--from <time>', 'new start time')
    .option('--for <duration>', 'new length')
    .option('-n, --nodes <count>', 'new number of nodes', wholeNumber)
    .action(async (name: string, options: { from?: string; for?: string; nodes?: number }) =>
      (await import('./reserve.ts')).modifyReservation(context, name, options),
    )
  reserve
    .command('cancel')
    .description('cancel reservations and the jobs running in them')
    .addHelpText('after', examples('reserve cancel class'))
    .argument('<reservations...>', RESERVATION)
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (names: string[], options: { reason?: string }) =>
      (await import('./reserve.ts')).cancelReservations(context, names, options),
    )
}

const RESERVATION = 'reservation id, id prefix, name or @last'

const JOB = 'job id, id prefix or @last (append _7 for array element 7)'

function collect(value: string, before: string[] = []): string[] {
  return [...before, value]
}

/** Parses a whole number. Returns `NaN` for invalid input, so that the command can report it with the option's name. */
function wholeNumber(value: string): number {
  return /^\d{1,9}$/.test(value) ? Number(value) : NaN
}

function anyWholeNumber(value: string): number {
  return value.startsWith('-') ? -wholeNumber(value.slice(1)) : wholeNumber(value)
}

function examples(...commands: readonly string[]): string {
  return ['\nExamples:', ...commands].join('\n  roost ')
}
