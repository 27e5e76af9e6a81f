import type { Command } from 'commander'
import type { CommandContext, ConsoleAction } from '../../../overlay/contract/index.ts'
import { examples, forViewing, JOB, KEEP_ORDER, TAG, wholeNumber } from '../arguments.ts'
import type { GetCommandOptions } from './get-many.ts'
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
    .option(...TAG)
    .option(...KEEP_ORDER)
    .action(async (job: string, options: LogsOptions) =>
      (await import('./logs.ts')).logs(await forViewing(context), job, options),
    )
  program
    .command('wait')
    .description('wait for jobs to finish; exits with the status of the first unsuccessful one')
    .addHelpText('after', examples('wait @last'))
    .argument('<jobs...>', JOB)
    .action(async (jobs: string[]) => (await import('./wait.ts')).wait(context, jobs))
  program
    .command('get')
    .description('list or download the files that a job wrote')
    .addHelpText(
      'after',
      examples(
        'get @last',
        'get --follow @last',
        'get --unfetched',
        'get @last --list',
        "get @last model.pt 'plots/*.png'",
        'get @last --all --to results',
        "get @last '~/runs' /tmp/state.ckpt",
      ),
    )
    .argument('[job]', JOB)
    .argument(
      '[jobs-or-paths...]',
      'more jobs, then files, directories or patterns (default: all changes to a folder, or else `stage.out`)',
    )
    .option('-f, --follow', "stream the job's output until it ends, then fetch, and exit with its status")
    .option('-w, --wait', 'like --follow, without the output')
    .option('--unfetched', 'fetch all your ended jobs that have not been; inside a project, not those of others')
    .option('-l, --list', 'list the files instead of downloading them')
    .option('-a, --all', 'download everything that the job wrote, also in its HOME and /tmp')
    .option('--merge', 'put all elements and units into one tree instead of a directory each')
    .option('--unit <index>', 'download only from this unit', wholeNumber)
    .option('--attempt <number>', 'download from an earlier attempt', wholeNumber)
    .option('--to <directory>', 'destination directory; without it, changes to a folder return to that folder', '.')
    .option('--force', 'overwrite existing files')
    .action(async (job: string | undefined, names: string[], options: GetCommandOptions, command: Command) => {
      const to = command.getOptionValueSource('to') === 'default' ? undefined : options.to
      const { getCommand } = await import('./get-many.ts')
      await getCommand(await forViewing(context), job === undefined ? [] : [job, ...names], { ...options, to })
    })
}

/** The web console's counterparts of `get --list` and `get --all`. */
export const resultActions: Readonly<Record<string, ConsoleAction>> = {
  results: async (context, request) => (await import('./web-results.ts')).listForPage(context, request),
  archive: async (context, request) => (await import('./web-archive.ts')).archiveForPage(context, request),
}
