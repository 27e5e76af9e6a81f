import { Option, type Command } from 'commander'
import type { Action } from '../action.ts'
import { actions } from '../commands/index.ts'

/** Declares `roost node backup`, `roost node restore` and `roost node reset-identity`. */
export function addBackupCommands(
  { program, node }: { readonly program: Command; readonly node: Command },
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  program
    .command('backup')
    .description("save this node's identity and state, and your keys, while it runs")
    .addHelpText('after', examples('node backup lab-1.tar.gz', 'node backup /mnt/backups --skip-files'))
    .argument('[file]', 'the file to write, or a directory for a dated file', '.')
    .option('--skip-files', "leave out the volumes' file data, for a grid with copies on other nodes")
    .option('--user-only', 'save only your keys and configuration')
    .option('-f, --force', 'replace the file if it exists')
    .action(lazily(actions.backup))
  program
    .command('restore')
    .description('restore a node, or your keys, from a backup')
    .addHelpText(
      'after',
      examples(
        'node restore lab-1.tar.gz',
        'node restore lab-1.tar.gz --user-only',
        'node restore lab-1.tar.gz --check',
      ),
    )
    .argument('[file]', 'a file written by `roost node backup`')
    .option('--check', 'verify and describe the backup, and change nothing')
    .option('--user-only', 'restore only your keys and configuration; the daemon may be running')
    .option('-f, --force', 'set an existing node or user key aside')
    .addOption(
      new Option(
        '--in-place',
        'treat the data directory itself as a backup, as after reverting to a snapshot',
      ).conflicts(['check', 'userOnly']),
    )
    .action(lazily(actions.restore))
  node
    .command('reset-identity')
    .description('give a cloned machine an identity of its own')
    .addHelpText('after', examples('node reset-identity TICKET --name lab-4', 'node reset-identity --force'))
    .argument('[ticket]', 'then join with this ticket from `roost invite`')
    .option('--name <name>', 'the name to join under')
    .option('-f, --force', 'reset a copy that has not been detected as a clone, such as a VM template')
    .action(lazily(actions.resetNodeIdentity))
}
