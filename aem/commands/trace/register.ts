import type { Command } from 'commander'
import type { CommandContext, ConsoleAction } from '../../../overlay/contract/index.ts'
import { examples, forViewing, JOB } from '../arguments.ts'
import type { DiffOptions } from './commands.ts'

/** Declares the commands that compare runs and trace files. */
export function registerTrace(program: Command, context: CommandContext): void {
  program
    .command('diff')
    .description('show how two runs differ, or a run and your folder')
    .addHelpText('after', examples('diff 4f2kq7 @last', 'diff @last --patch'))
    .argument('<job>', JOB)
    .argument('[other-job]', 'a second job (default: the folder that the first was sent from)')
    .option('-p, --patch', 'also show the changed lines of text files')
    .option('--exit-code', 'exit with 1 if anything differs')
    .action(async (job: string, other: string | undefined, options: DiffOptions) =>
      (await import('./commands.ts')).diff(await forViewing(context), job, other, options),
    )
  program
    .command('origin')
    .description('name the run that wrote a file, and say whether its inputs have changed since')
    .addHelpText('after', examples('origin plots/loss.png'))
    .argument('<file>', 'a result that was fetched on this machine')
    .option('--exit-code', 'exit with 1 if the file or its inputs have changed')
    .action(async (file: string, options: DiffOptions) =>
      (await import('./commands.ts')).origin(await forViewing(context), file, options),
    )
}

/** The web console's counterparts of `ps`, `diff` and `origin`. */
export const traceActions: Readonly<Record<string, ConsoleAction>> = {
  runs: async (context, request) => (await import('./web-runs.ts')).runsForPage(context, request),
  diff: async (context, request) => (await import('./web-runs.ts')).diffForPage(context, request),
  history: async (context, request) => (await import('./web-history.ts')).historyForPage(context, request),
}
