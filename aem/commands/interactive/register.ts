import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { examples, JOB, wholeNumber } from '../arguments.ts'
import type { ExecOptions } from './exec.ts'
import type { SshOptions } from './ssh/index.ts'

/** Declares the commands that connect to running jobs. */
export function registerInteractive(program: Command, context: CommandContext): void {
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
    .command('ssh')
    .description('connect ssh, scp or VS Code to a running job, as a ProxyCommand; at a terminal, open a shell')
    .addHelpText('after', examples('ssh --print-config >> ~/.ssh/config', 'ssh @last'))
    .argument('[job]', JOB)
    .argument('[command...]', 'a shell command to run instead')
    .option('--unit <index>', 'the unit to connect to (default: 0)', wholeNumber)
    .option('--print-config', 'print an entry for ~/.ssh/config (default: for all jobs, as the hosts roost-JOB)')
    .action(async (job: string | undefined, words: string[], _options: unknown, command: Command) =>
      (await import('./ssh/index.ts')).ssh(context, job, words, command.optsWithGlobals<SshOptions>()),
    )
}
