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

/** Words, arguments and options. What a command does is loaded when it is used. */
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
    .description('submit a job file, and go on')
    .argument('<file>', 'YAML, JSON, JSDL, JDL, or a script with directives; `-` reads it from standard input')
    .option('--key <key>', 'submit it once, however often this is repeated with the same key')
    .option('--dry-run', 'show the job and what it would match, and submit nothing')
    .action(async (file: string, options: SubmitOptions) =>
      (await import('./submit.ts')).submit(context, file, options),
    )
  program
    .command('job')
    .description('write a job file in another format')
    .command('convert')
    .description('write a job file in another format')
    .argument('<file>', 'as `submit` takes it')
    .requiredOption('--to <format>', 'yaml, jsdl or jdl')
    .action(async (file: string, options: { to: string }) =>
      (await import('./convert.ts')).convert(context, file, options),
    )
}

function registerRun(program: Command, context: CommandContext): void {
  program
    .command('run')
    .description('run a command on the grid: wait for it, show its output, exit as it does')
    .argument('<command...>', 'a program and its arguments; one argument alone is a shell text')
    .option('-w, --where <expression>', 'only nodes for which this is true')
    .option('--rank <expression>', 'a number; nodes with a higher one come first')
    .option('-n, --nodes <count>', 'units, one a node, that start together', wholeNumber)
    .option('--spread <attribute>', 'on nodes that differ in this as far as they can: Site')
    .option('--pack <attribute>', 'on nodes that have the same of this as far as there are')
    .option('-a, --array <indexes>', 'run it once for each index: 1-100, 0-99:2, 1-10000%50 (50 at once)')
    .option('-c, --cores <count>', 'cores promised to each unit', wholeNumber)
    .option('--memory <size>', 'memory promised to each unit: 8GiB')
    .option('--memory-limit <size>', 'the most memory that each unit may take')
    .option('--time <duration>', 'the most time that each unit may take: 90s, 2h')
    .option('--disk-limit <size>', 'the most that the sandbox of each unit may take on the disk')
    .option('--processes <count>', 'the most processes and threads that each unit may have', wholeNumber)
    .option('--isolate', 'see only the system, read-only, and the sandbox; no network')
    .option('--network', 'with --isolate: keep the network')
    .option('--container <image>', 'see this image instead of the system: one that nodes offer, or a file of --in')
    .option('--retry <count>', 'how often to begin anew when a unit fails', wholeNumber)
    .option('--retry-codes <codes>', 'with --retry: only after these exit codes, with commas between')
    .option('--retry-node-loss <count>', 'how often to begin anew when a node is lost', wholeNumber)
    .option('--on-node-loss <what>', '`rerun` the job elsewhere, or `wait` for the node')
    .option('--priority <number>', 'higher comes first where units wait; 0 without it', anyWholeNumber)
    .option('--queue-timeout <duration>', 'the most time that it may wait for nodes')
    .option('--checkpoint', 'its program can go on in a sandbox that it has left')
    .option('--checkpoint-every <duration>', 'the same, and it is saved so often')
    .option('--reservation <reservation>', 'run in the room of a reservation')
    .option('--sample <duration>', 'put what each unit uses into the log so often: 30s')
    .option('--name <name>', 'what to call it')
    .option('--in <file>', 'a file that every unit finds where it starts, also VOLUME:/PATH (again for more)', collect)
    .option('--out <pattern>', 'files to keep for `roost get` (again for more)', collect)
    .option('--to <directory>', 'put them into this new directory of a volume, as home:/results/{job}')
    .option('--env <name=value>', 'an environment variable (again for more)', collect)
    .option('--label', 'begin each line of output with its unit, also where it goes into a file')
    .action(async (words: string[], options: RunOptions) => (await import('./run.ts')).run(context, words, options))
}

function registerLists(program: Command, context: CommandContext): void {
  program
    .command('ps')
    .description('list jobs')
    .option('-a, --all', 'also those that have ended')
    .option('--state <states>', 'only those that stand so: queued,running')
    .option('--user <id>', 'only those of the user with this key id; `me` is you')
    .option('--label <name=value>', 'only those with this label (again for more)', collect)
    .option('--since <time>', 'only those submitted since then: 2h, 2026-11-22T08:00')
    .option('--watch', 'look again every two seconds, until ctrl-c')
    .action(async (options: ListOptions) => (await import('./list.ts')).list(context, options))
  program
    .command('show')
    .description('show a job, its units, its attempts and what happened to it')
    .argument('<job>', JOB)
    .option('--watch', 'until the job has ended')
    .action(async (job: string, options: { watch?: true }) => (await import('./show.ts')).show(context, job, options))
  program
    .command('why')
    .description('say why a job does not run: what stands in the way at each node')
    .argument('<job|file>', `${JOB}; or a job file that was not submitted (with a \`.\` or \`/\` in it, or \`-\`)`)
    .option('-a, --all', 'every node, not only how many there are of a kind')
    .action(async (subject: string, options: { all?: true }) =>
      (await import('./why.ts')).why(context, subject, options),
    )
}

function registerUse(program: Command, context: CommandContext): void {
  program
    .command('top')
    .description('show how machines and the units on them do at this moment')
    .option('--every <duration>', 'look again so often, until ctrl-c; on a terminal every 2s without it')
    .option('--once', 'look once')
    .action(async (options: TopOptions) => (await import('./top.ts')).top(context, options))
  program
    .command('usage')
    .description('sum up what jobs have used, once their units have ended')
    .option('--by <what>', 'user, job, node, day or month; user without it')
    .option('--user <id>', 'only of the user with this key id; `me` is you')
    .option('--job <job>', `only of this job: ${JOB}`)
    .option('--node <node>', 'only on this node: its name, its id, or the beginning of that')
    .option('--since <time>', 'only what ended since then: 30d, 2026-11-01')
    .option('--until <time>', 'only what ended before')
    .option('--records <format>', 'the signed records instead: json (one a line), csv, or xml (OGF Usage Record 2.0)')
    .action(async (options: UsageOptions) => (await import('./usage.ts')).usage(context, options))
}

function registerWatching(program: Command, context: CommandContext): void {
  program
    .command('logs')
    .description("print what a job's units wrote")
    .argument('<job>', JOB)
    .option('-f, --follow', 'go on until the job has ended')
    .option('--unit <index>', 'of this unit alone', wholeNumber)
    .option('--attempt <number>', 'of an earlier attempt', wholeNumber)
    .option('--label', 'begin each line with its unit')
    .action(async (job: string, options: LogsOptions) => (await import('./logs.ts')).logs(context, job, options))
  program
    .command('events')
    .description('print what happened to a job')
    .argument('<job>', JOB)
    .option('-f, --follow', 'go on until the job has ended')
    .option('--from <number>', 'the first event to print', wholeNumber, 1)
    .option('--name <names>', 'only what was sent under these names: half,done')
    .option('--exec <command>', 'run this for each, with ROOST_EVENT, ROOST_DATA and ROOST_UNIT')
    .action(async (job: string, options: EventsOptions) => (await import('./events.ts')).events(context, job, options))
  program
    .command('wait')
    .description('wait until jobs have ended; exits as the first of them that did not succeed')
    .argument('<jobs...>', JOB)
    .action(async (jobs: string[]) => (await import('./wait.ts')).wait(context, jobs))
}

function registerActing(program: Command, context: CommandContext): void {
  program
    .command('exec')
    .description('run a command where a unit of a job runs: a shell where none is given')
    .argument('<job>', JOB)
    .argument('[command...]', 'a program and its arguments; one argument alone is a shell text')
    .option('--unit <index>', 'beside this unit; 0 without it', wholeNumber)
    .option('--no-terminal', 'pipes, also where there is a terminal here')
    .action(async (job: string, words: string[], options: ExecOptions) =>
      (await import('./exec.ts')).exec(context, job, words, options),
    )
  program
    .command('cancel')
    .description('cancel jobs')
    .argument('<jobs...>', JOB)
    .option('--reason <text>', 'why')
    .action(async (jobs: string[], options: { reason?: string }) =>
      (await import('./cancel.ts')).cancel(context, jobs, options),
    )
  program
    .command('hold')
    .description('keep waiting jobs from starting')
    .argument('<jobs...>', JOB)
    .option('--reason <text>', 'why')
    .action(async (jobs: string[], options: { reason?: string }) =>
      (await import('./hold.ts')).hold(context, jobs, options),
    )
  program
    .command('release')
    .description('let held jobs start')
    .argument('<jobs...>', JOB)
    .action(async (jobs: string[]) => (await import('./hold.ts')).release(context, jobs))
  program
    .command('suspend')
    .description('have running jobs stand still: they keep their memory, and their time limits wait')
    .argument('<jobs...>', JOB)
    .option('--reason <text>', 'why')
    .action(async (jobs: string[], options: { reason?: string }) =>
      (await import('./suspend.ts')).suspend(context, jobs, options),
    )
  program
    .command('resume')
    .description('let suspended jobs go on')
    .argument('<jobs...>', JOB)
    .action(async (jobs: string[]) => (await import('./suspend.ts')).resume(context, jobs))
  program
    .command('signal')
    .description('send a signal to the units of a running job')
    .argument('<job>', JOB)
    .argument('<signal>', 'its name or number: USR1, TERM, 10')
    .option('--unit <index>', 'to this unit alone (again for more)', (value, before: number[] = []) => [
      ...before,
      wholeNumber(value),
    ])
    .action(async (job: string, name: string, options: { unit?: number[] }) =>
      (await import('./signal.ts')).signal(context, job, name, options),
    )
  program
    .command('event')
    .description('send an event to the programs of a job')
    .argument('<job>', JOB)
    .argument('<name>', 'what they listen for')
    .argument('[data]', 'any text')
    .action(async (job: string, name: string, data?: string) =>
      (await import('./event.ts')).event(context, job, { name, data }),
    )
  program
    .command('resize')
    .description('give a running job more units, or fewer')
    .argument('<job>', JOB)
    .argument('<size>', 'how many units: 4; or how many more or fewer: +2, -1')
    .action(async (job: string, size: string) => (await import('./resize.ts')).resize(context, job, size))
  program
    .command('checkpoint')
    .description('save running jobs, so that they can go on from there; they run on')
    .argument('<jobs...>', JOB)
    .option('--reason <text>', 'why')
    .action(async (jobs: string[], options: { reason?: string }) =>
      (await import('./checkpoint.ts')).checkpoint(context, jobs, options),
    )
  program
    .command('migrate')
    .description('save a running job, and have it go on with that on other nodes')
    .argument('<job>', JOB)
    .option('--to <node>', 'there, if it has room: a name, an id or what it begins with')
    .option('--reason <text>', 'why')
    .action(async (job: string, options: { to?: string; reason?: string }) =>
      (await import('./checkpoint.ts')).migrate(context, job, options),
    )
  program
    .command('restart')
    .description('have a job begin anew with a checkpoint; one that has ended goes on as another')
    .argument('<job>', JOB)
    .option('--from <checkpoint>', 'its number; the newest without it', wholeNumber)
    .action(async (job: string, options: { from?: number }) =>
      (await import('./checkpoint.ts')).restart(context, job, options),
    )
  program
    .command('attach')
    .description('make a process of this machine a job: seen, metered, suspended and ended as others are')
    .argument('<pid>', 'its id', wholeNumber)
    .option('--name <name>', 'a name for people; that of its program without it')
    .option('-c, --cores <count>', 'cores that are kept for it', wholeNumber)
    .action(async (pid: number, options: AttachOptions) => (await import('./attach.ts')).attach(context, pid, options))
  program
    .command('forgive')
    .description('give jobs again to a node where others have failed; without a node, show which are avoided')
    .argument('[nodes...]', 'names, or ids or what they begin with')
    .action(async (nodes: string[]) => (await import('./forgive.ts')).forgive(context, nodes))
  program
    .command('get')
    .description('fetch output files of a job: those that `stage: { out: [...] }` names')
    .argument('<job>', JOB)
    .argument('[names...]', 'these alone')
    .option('--unit <index>', 'of this unit alone', wholeNumber)
    .option('--attempt <number>', 'of an earlier attempt', wholeNumber)
    .option('--to <directory>', 'where to put them', '.')
    .option('--force', 'write over files that are there')
    .action(async (job: string, names: string[], options: GetOptions) =>
      (await import('./get.ts')).get(context, job, names, options),
    )
}

function registerReserve(program: Command, context: CommandContext): void {
  const reserve = program.command('reserve').description('reserve nodes for a time to come')
  reserve
    .command('create')
    .description('reserve nodes: all of them, or none where they are not free then')
    .requiredOption('--for <duration>', 'how long: 2h')
    .option('--from <time>', 'from when on: 2h from now, or 2026-11-22T08:00; now without it')
    .option('-w, --where <expression>', 'only nodes for which this is true')
    .option('--rank <expression>', 'a number; nodes with a higher one come first')
    .option('-n, --nodes <count>', 'how many; one without it', wholeNumber)
    .option('-c, --cores <count>', 'cores of each; one without it', wholeNumber)
    .option('--memory <size>', 'memory of each: 8GiB')
    .option('--spread <attribute>', 'nodes that differ in this as far as they can: Site')
    .option('--pack <attribute>', 'nodes that have the same of this as far as there are')
    .option('--name <name>', 'what to call it')
    .action(async (options: ReserveOptions) => (await import('./reserve.ts')).createReservation(context, options))
  reserve
    .command('ls')
    .description("list reservations, everybody's")
    .option('-a, --all', 'also those that are over')
    .action(async (options: { all?: true }) => (await import('./reserve.ts')).listReservations(context, options))
  reserve
    .command('show')
    .description('show a reservation, its nodes and what happened to it')
    .argument('<reservation>', RESERVATION)
    .action(async (name: string) => (await import('./reserve.ts')).showReservation(context, name))
  reserve
    .command('modify')
    .description('give a reservation another time, or another number of nodes')
    .argument('<reservation>', RESERVATION)
    .option('--from <time>', 'from when on')
    .option('--for <duration>', 'how long')
    .option('-n, --nodes <count>', 'how many nodes', wholeNumber)
    .action(async (name: string, options: { from?: string; for?: string; nodes?: number }) =>
      (await import('./reserve.ts')).modifyReservation(context, name, options),
    )
  reserve
    .command('cancel')
    .description('cancel reservations, with what runs in them')
    .argument('<reservations...>', RESERVATION)
    .option('--reason <text>', 'why')
    .action(async (names: string[], options: { reason?: string }) =>
      (await import('./reserve.ts')).cancelReservations(context, names, options),
    )
}

const RESERVATION = 'its id, the beginning of that, its name, or @last'

const JOB = 'an id, the beginning of one, or @last; with _7 behind it, element 7 of an array'

function collect(value: string, before: string[] = []): string[] {
  return [...before, value]
}

/** `NaN` where it is none: the command says so, naming the option. */
function wholeNumber(value: string): number {
  return /^\d{1,9}$/.test(value) ? Number(value) : NaN
}

function anyWholeNumber(value: string): number {
  return value.startsWith('-') ? -wholeNumber(value.slice(1)) : wholeNumber(value)
}
