import type { Command } from 'commander'
import type { CommandContext, ConsoleAction } from '../../../overlay/contract/index.ts'
import { collect, examples, JOB, KEEP_ORDER, TAG } from '../arguments.ts'
import { addJobOptions } from '../job-options.ts'
import { guardCommandWords, passArgumentsThrough, requireQuotedPattern } from './operands.ts'
import type { RerunOptions } from './rerun.ts'
import type { RunOptions } from './run.ts'
import { addSbatchFlags } from './sbatch-flags.ts'
import type { SubmitOptions } from './submit.ts'
import { registerUpdate } from '../control/index.ts'

const MAP_URI = [
  '--map-uri <from=to>',
  'replace a prefix of staging URIs with a URL, volume path or local directory; repeatable',
  collect,
] as const

const KEY = [
  '--key <key>',
  'idempotency key; submitting the same job with the same key returns the original id',
] as const

const GRIDS = [
  '--grids <names>',
  'use the grid that can start the job soonest, of `all` or a comma-separated list of contexts',
] as const

const QUIET = ['-q, --quiet', "print only the job's output, and errors"] as const

interface Quiet {
  readonly quiet?: true
}

/** Declares the commands that start jobs. */
export function registerLaunch(program: Command, context: CommandContext): void {
  registerSubmit(program, context)
  registerJob(program, context)
  registerRun(program, context)
  registerRerun(program, context)
}

function registerSubmit(program: Command, context: CommandContext): void {
  const submit = program
    .command('submit')
    .description('submit a job file without waiting for it')
    .addHelpText(
      'after',
      examples('submit job.yaml', 'submit --dry-run train.sbatch', 'submit --time 4h train.sbatch -- --epochs 50'),
    )
    .argument('[file]', 'YAML, JSON, JSDL, JDL, an HTCondor submit file or a batch script; `-` reads standard input')
    .argument('[args...]', "arguments for the job's script or program; roost reads none of those after `--`")
    .option(...KEY)
    .option(...MAP_URI)
    .option(
      '--login <[user@]host=variable>',
      'log in to a staging server with the password or SSH key in this variable',
      collect,
    )
    .option(...GRIDS)
    .option('-W, --wait', 'wait for the job, fetch its results and exit with its status')
    .option('--dry-run', 'show the job and the nodes it would match, without submitting it')
    .action(async (file: string | undefined, args: string[], options: SubmitOptions, command: Command) => {
      if (file === undefined && options.wrap === undefined) command.error("missing required argument 'file'")
      if (file !== undefined && options.wrap !== undefined) command.error('give either a file or --wrap')
      requireQuotedPattern(file ?? '', options)
      await (await import('./submit.ts')).submit(context, file ?? 'wrap', { ...options, args })
    })
  addJobOptions(submit)
  addSbatchFlags(program, submit)
  passArgumentsThrough(submit, context.output)
}

function registerJob(program: Command, context: CommandContext): void {
  const job = program
    .command('job')
    .description('hold, suspend, change or checkpoint jobs')
    .addHelpText('after', examples('job hold @last', 'job update @last --time 12h', 'job convert job.jdl --to yaml'))
  registerUpdate(job, context)
  job
    .command('convert')
    .description('convert a job file to another format')
    .addHelpText('after', examples('job convert job.jdl --to yaml'))
    .argument('<file>', 'a job file in any format that `roost submit` accepts')
    .requiredOption('--to <format>', 'yaml, jsdl or jdl')
    .option(...MAP_URI)
    .action(async (file: string, options: { to: string }) =>
      (await import('./convert.ts')).convert(context, file, options),
    )
}

/** Declares `roost run` alone. */
export function registerRun(program: Command, context: CommandContext): void {
  const run = program
    .command('run')
    .description('run a command on the grid; streams its output and exits with its status')
    .addHelpText(
      'after',
      examples(
        'run -- hostname',
        "run -n 4 --where 'Memory >= 16GiB' --in data.csv -- wc -l data.csv",
        "run --each 'data/*.csv' -- python3 fit.py {}",
        'run --detach --each-row params.csv -- ./simulate --rate {rate}',
        'run -it bash',
        'run --here --open -- jupyter lab',
      ),
    )
    .argument('[command...]', 'a program and its arguments; a single argument is run by the shell')
    .option('-d, --detach', "print the job's id instead of waiting for it")
    .option(...KEY)
    .option('--after <job>', 'start once this job has succeeded (repeatable)', collect)
    .option('--commands <file>', 'run each line of this file as a shell command, in parallel; `-` reads standard input')
    .option('-i, --interactive', 'forward standard input to the command')
    .option('-t, --tty', 'run the command on a terminal; use -it for a shell')
    .option(
      '-p, --port <port>',
      'forward a port on 127.0.0.1 to the job, as PORT or LOCAL:REMOTE (repeatable)',
      collect,
    )
    .option(...GRIDS)
    .option('--open', "open the job's web server, such as JupyterLab, in your browser")
    .option('--label', 'prefix each output line with its unit, even if output is redirected')
    .option(...TAG)
    .option(...KEEP_ORDER)
    .addOption(program.createOption(...QUIET).conflicts(['open', 'port']))
    .action(async (words: string[], { quiet, ...options }: RunOptions & Quiet, command: Command) => {
      if (quiet) context.output.setQuiet?.(true)
      const { commands, each, eachLine, eachRow } = options
      if (commands === undefined && words.length === 0) command.error("missing required argument 'command'")
      if (commands !== undefined && (words[0] ?? each ?? eachLine ?? eachRow) !== undefined)
        command.error('--commands cannot be combined with a command, --each, --each-line or --each-row')
      await (await import('./run.ts')).run(context, words, options)
    })
  addJobOptions(run)
  guardCommandWords(run)
}

function registerRerun(program: Command, context: CommandContext): void {
  const rerun = program
    .command('rerun')
    .description(
      'run a job again, or only its failed elements; continues a --resume job that ran out of time; uses the current version of its files; streams its output like `run`',
    )
    .addHelpText('after', examples('rerun @last --failed', 'rerun @last --memory 16GiB --detach'))
    .argument('<job>', JOB)
    .option('--failed', 'repeat only the array elements that failed, were lost or were cancelled')
    .option('--same', 'use the job file, folder and inputs as they were first submitted')
    .option('--confirm', 'show the job and ask before submitting it')
    .option('--no-deps', 'do not wait for the jobs that it depends on')
    .option('-d, --detach', "print the new job's id instead of waiting for it")
    .option('--label', 'prefix each output line with its unit, even if output is redirected')
    .option(...TAG)
    .option(...KEEP_ORDER)
    .option(...QUIET)
    .action(async (job: string, { quiet, ...options }: RerunOptions & Quiet) => {
      if (quiet) context.output.setQuiet?.(true)
      await (await import('./rerun.ts')).rerun(context, job, options)
    })
  addJobOptions(rerun, 'Arrays')
}

/** The web console's counterparts of `submit` and `rerun`. */
export const launchActions: Readonly<Record<string, ConsoleAction>> = {
  submit: async (context, request) => (await import('./web-submit.ts')).submitFromPage(context, request),
  rerun: async (context, request) => (await import('./web-rerun.ts')).rerunFromPage(context, request),
}
