import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { examples, JOB, wholeNumber } from '../arguments.ts'
import type { GetOptions } from './get.ts'
import type { LogsOptions } from './logs.ts'

/** Declares the commands that wait for jobs and fetch their output. */
export function registerResults(program: Command, context: CommandContext): void {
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
    .command('wait')
    .description('wait for jobs to finish; exits with the status of the first unsuccessful one')
    .addHelpText('after', examples('wait @last'))
    .argument('<jobs...>', JOB)
    .action(async (jobs: string[]) => (await import('./wait.ts')).wait(context, jobs))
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
