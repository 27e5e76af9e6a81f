import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { collect, examples } from '../arguments.ts'
import { addJobOptions } from '../job-options.ts'
import { withExpandedInputs } from './expanded-inputs.ts'
import type { RunOptions } from './run.ts'
import { addSbatchFlags } from './sbatch-flags.ts'
import type { SubmitOptions } from './submit.ts'

const MAP_URI = [
  '--map-uri <from=to>',
  'replace a prefix of staging URIs with a URL, volume path or local directory; repeatable',
  collect,
] as const

/** Declares the commands that start jobs. */
export function registerLaunch(program: Command, context: CommandContext): void {
  const submit = program
    .command('submit')
    .description('submit a job file without waiting for it')
    .addHelpText('after', examples('submit job.yaml', 'submit --dry-run train.sbatch'))
    .argument('[file]', 'YAML, JSON, JSDL, JDL, an HTCondor submit file or a batch script; `-` reads standard input')
    .option('--key <key>', 'idempotency key; submitting the same job with the same key returns the original id')
    .option(...MAP_URI)
    .option(
      '--login <[user@]host=variable>',
      'log in to a staging server with the password or SSH key in this variable',
      collect,
    )
    .option('-W, --wait', 'wait for the job, fetch its results and exit with its status')
    .option('--dry-run', 'show the job and the nodes it would match, without submitting it')
    .action(async (file: string | undefined, options: SubmitOptions, command: Command) => {
      if (file === undefined && options.wrap === undefined) command.error("missing required argument 'file'")
      if (file !== undefined && options.wrap !== undefined) command.error('give either a file or --wrap')
      await (await import('./submit.ts')).submit(context, file ?? 'wrap', options)
    })
  program
    .command('job')
    .description('convert job files between formats')
    .addHelpText('after', examples('job convert job.jdl --to yaml'))
    .command('convert')
    .description('convert a job file to another format')
    .addHelpText('after', examples('job convert job.jdl --to yaml'))
    .argument('<file>', 'a job file in any format that `roost submit` accepts')
    .requiredOption('--to <format>', 'yaml, jsdl or jdl')
    .option(...MAP_URI)
    .action(async (file: string, options: { to: string }) =>
      (await import('./convert.ts')).convert(context, file, options),
    )
  const run = program
    .command('run')
    .description('run a command on the grid; streams its output and exits with its status')
    .addHelpText(
      'after',
      examples('run -- hostname', "run -n 4 --where 'Memory >= 16GiB' --in data.csv -- wc -l data.csv"),
    )
    .argument('<command...>', 'a program and its arguments; a single argument is run by the shell')
    .option('--label', 'prefix each output line with its unit, even if output is redirected')
    .action(async (words: string[], options: RunOptions) => (await import('./run.ts')).run(context, words, options))
  addJobOptions(submit)
  addSbatchFlags(program, submit)
  addJobOptions(run)
  const parseOptions = run.parseOptions.bind(run)
  run.parseOptions = (args) => parseOptions(withExpandedInputs(args))
}
