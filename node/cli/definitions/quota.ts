import type { Command } from 'commander'
import type { Action } from '../action.ts'
import { loadQuotaActions } from '../commands/index.ts'

/** Declares `roost vo quota`. */
export function addQuotaCommands(
  vo: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const run = (name: keyof Awaited<ReturnType<typeof loadQuotaActions>>) =>
    lazily(async () => (await loadQuotaActions())[name])
  const quota = vo
    .command('quota')
    .description('show the quotas of members and groups with their use, or change them')
    .addHelpText('after', examples('vo quota', 'vo quota set bob --cores 16'))
    .argument('[name]', 'a member or group (default: all)')
    .action(run('show'))
  const targeted = (name: string): Command =>
    quota
      .command(name)
      .argument('[member]', 'a name or id')
      .option('--group <name>', "the total of a group's members")
      .option('--default', 'the limits of each member who has no others, including admins')
  quota
    .command('show')
    .aliases(['ls', 'list'])
    .description('show the quotas that apply to a member or group')
    .addHelpText('after', examples('vo quota show bob'))
    .argument('[name]', 'a member or group (default: all)')
    .action(run('show'))
  targeted('set')
    .description('set limits, and keep the others; any limit can be `unlimited`')
    .addHelpText(
      'after',
      examples(
        'vo quota set bob --cores 16 --gpus 1 --storage 500GiB',
        'vo quota set --group physics --core-hours 5000 --period month',
        'vo quota set --default --cores 8',
      ),
    )
    .option('--cores <count>', 'cores in use at once')
    .option('--gpus <count>', 'GPUs in use at once')
    .option('--core-hours <hours>', 'allocated cores times hours, in each period')
    .option('--period <period>', 'a calendar day, week, month, quarter or year, in UTC (default: month)')
    .option('--storage <size>', 'the total size of owned volumes, for example 500GiB')
    .action(run('set'))
  targeted('rm')
    .alias('remove')
    .description('remove a quota; a member returns to the default')
    .addHelpText('after', examples('vo quota rm bob', 'vo quota rm --group physics'))
    .action(run('remove'))
  quota
    .command('recover')
    .description(
      'start a new ledger after most machines that held it are lost for good; never use it during a partition',
    )
    .addHelpText('after', examples('vo quota recover'))
    .option('--force', 'replace a working ledger, for example to forget a lost volume')
    .action(run('recover'))
}
