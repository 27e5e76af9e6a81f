import type { Command } from 'commander'
import type { Action } from '../action.ts'
import { actions } from '../commands/index.ts'

/** Declares `roost vo audit` and `roost history`. */
export function addAuditCommands(
  { program, vo }: { readonly program: Command; readonly vo: Command },
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  withFilters(vo.command('audit'), 100)
    .description('search the audit log; admins see all records, and members their own')
    .addHelpText('after', examples('vo audit --member bob --since 2d', 'vo audit --result denied', 'vo audit --verify'))
    .option('--member <name>', 'only the actions of this member')
    .option('--verify', 'check all copies of the log for edits, gaps, truncation and forks')
    .action(lazily(actions.audit))
  withFilters(program.command('history'), 20)
    .description('list your own actions on all your machines, or repeat one')
    .addHelpText('after', examples('history', 'history --action job --since 1d', 'history repeat 3f9a1c0b'))
    .action(lazily(actions.history))
    .command('repeat')
    .description('run a command from your history again')
    .addHelpText('after', examples('history repeat 3f9a1c0b', 'history repeat @last --dry-run'))
    .argument('<id>', 'an id from `roost history`, its start, or @last')
    .option('--dry-run', 'print the command instead of running it')
    .option('-y, --yes', 'do not ask before repeating a command from another machine')
    .action(lazily(actions.repeat))
}

function withFilters(command: Command, count: number): Command {
  return command
    .argument('[text...]', 'text to look for')
    .option('--action <action>', 'such as job.cancel, or a part of one such as job, fs or revoke')
    .option('--object <text>', 'part of a job id, path or name')
    .option('--node <node>', 'the node that the action came from or was recorded at')
    .option('--result <result>', 'ok, failed, denied or an error code')
    .option('--since <time>', 'a time such as 2026-11-22T08:00, or how long ago, such as 2h')
    .option('--until <time>', 'the end of the period, written like --since')
    .option('-n, --count <number>', `show this many of the newest matches (default: ${count})`)
}
