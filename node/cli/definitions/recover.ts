import { Option, type Command } from 'commander'
import type { Action } from '../action.ts'
import { actions } from '../commands/index.ts'

/** Declares `roost recover` and `roost node rm`. */
export function addRecoveryCommands(
  { program, node }: { readonly program: Command; readonly node: Command },
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  program
    .command('recover')
    .description('show or rebuild the job logs and volumes that have lost their quorum')
    .addHelpText('after', examples('recover', 'recover --yes', 'recover --export saved'))
    .option('-y, --yes', 'rebuild them from the surviving replicas (admins only)')
    .addOption(
      new Option(
        '--export <directory>',
        "save this machine's set-aside changes, and its files that have no quorum",
      ).conflicts('yes'),
    )
    .addOption(new Option('--discard', "delete this machine's set-aside changes").conflicts(['yes', 'export']))
    .action(lazily(actions.recover))
  node
    .command('rm')
    .description('move the replicas off a machine, alive or dead, and remove it for good (admins only)')
    .addHelpText('after', examples('node rm lab-2 --dry-run', 'node rm lab-2'))
    .argument('<node>', 'node name, id or id prefix')
    .option('--dry-run', 'only show what would move, and what stands in the way')
    .option('--force', 'remove it at once, even if data is lost')
    .addOption(new Option('--cancel', 'keep a machine whose removal is not finished').conflicts(['force', 'dryRun']))
    .option('--timeout <duration>', 'stop waiting if nothing moves for this long', '5m')
    .action(lazily(actions.removeNode))
}
