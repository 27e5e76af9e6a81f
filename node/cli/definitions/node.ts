import { Argument, Option, type Command } from 'commander'
import { AVAILABILITY_SETTINGS } from '../../../overlay/index.ts'
import type { Action } from '../action.ts'
import { addGuestCommands } from './account.ts'
import { addBackupCommands } from './backup.ts'
import { actions } from '../commands/index.ts'
import { addOfferCommands } from './offer.ts'
import { addNodePolicyCommands } from './policy.ts'

/** Declares `roost node` and its subcommands, with which the owner of a machine controls it. */
export function addNodeCommands(
  program: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const node = program
    .command('node')
    .description('inspect a node, or control what this machine lends')
    .addHelpText('after', examples('node show lab-2', 'node offer --cores 2', 'node pause --for 2h'))
  node
    .command('show')
    .description("show a node's attributes and current measurements")
    .addHelpText('after', examples('node show lab-2'))
    .argument('<id>', 'node name, id or id prefix')
    .action(lazily(actions.showNode))
  addNodePolicyCommands(node, lazily, examples)
  node
    .command('label')
    .description('set attributes of this node (name=value), or remove them (-name)')
    .addHelpText('after', examples('node label Site=lyon rack=7', 'node label -rack'))
    .argument('<labels...>', 'such as site=lyon gpu.driver=550 -old')
    .option('--force', 'replace a measured attribute, such as Cores')
    .allowUnknownOption()
    .action(lazily(actions.labelNode))
  node
    .command('availability')
    .description('show or state whether this machine stays up')
    .addHelpText('after', examples('node availability', 'node availability always'))
    .addArgument(
      new Argument('[kind]', '`auto` guesses, then learns it from the uptime').choices(AVAILABILITY_SETTINGS),
    )
    .action(lazily(actions.setAvailability))
  node
    .command('isolation')
    .description("show or change how other members' jobs are isolated on this machine")
    .addHelpText('after', examples('node isolation', 'node isolation on', 'node isolation --network private --proxy'))
    .argument('[state]', "on, or off to run them with all rights of the daemon's user")
    .option(
      '--network <kind>',
      "internet (no LAN or VPN; the default), private (your LAN and VPN too), host (this machine's services too) or none",
    )
    .option('--proxy [url]', "pass a proxy on to jobs (default: the settings in the daemon's environment)")
    .option('--no-proxy', 'stop passing it on')
    .option('--reset', 'forget what isolation, share and account commands have changed, and use the configuration file')
    .action(lazily(actions.setIsolation))
  node
    .command('share')
    .description('let isolated jobs read a path, or connect to a local port or a private address')
    .addHelpText(
      'after',
      examples(
        'node share /data/imagenet',
        'node share /scratch --write',
        'node share localhost:3128',
        'node share 10.0.5.0/24',
      ),
    )
    .argument('[path]', 'a directory, a file, localhost:PORT or ADDRESS[/BITS][:PORT] (default: list what is shared)')
    .option('--write', 'let them change it too')
    .action(lazily(actions.sharePath))
  node
    .command('unshare')
    .description('stop sharing a path, port or address with new jobs')
    .addHelpText('after', examples('node unshare /scratch'))
    .argument('<path>', 'a shared path, port or address')
    .action(lazily(actions.unsharePath))
  node
    .command('account')
    .description("run a member's jobs under a fixed local account (needs a root daemon)")
    .addHelpText(
      'after',
      examples('node account bob rsmith', 'node account group:physics physics', 'node account bob --pool'),
    )
    .argument('<member>', "a member's name or id, or group:NAME")
    .argument('[account]', 'a user of this machine')
    .option('--pool', 'go back to a user id from the pool')
    .action(lazily(actions.mapAccount))
  node
    .command('drain')
    .description('stop accepting new units on this node; running units continue')
    .addHelpText('after', examples("node drain --for 2h --reason 'new disks'"))
    .argument('[node]', 'must be this node; for another machine, see `roost node cordon`')
    .option('--at <time>', 'start time, for example 2h (from now), 16:00 or YYYY-MM-DDThh:mm (default: now)')
    .option('--for <duration>', 'how long to drain, for example 90m or 7d (default: until `roost node undrain`)')
    .option('--checkpoint', 'migrate jobs that support checkpoints')
    .option('--reason <text>', 'a reason, visible to all members')
    .action(lazily(actions.drainNode))
  node
    .command('undrain')
    .description('accept units again or, if the node is not draining, cancel planned maintenance')
    .addHelpText('after', examples('node undrain'))
    .argument('[node]', 'must be this node')
    .action(lazily(actions.undrainNode))
  node
    .command('cordon')
    .description('stop placing jobs on any machine, even one that is down (admins only)')
    .addHelpText('after', examples("node cordon lab-2 --reason 'faulty GPU'"))
    .argument('<node>', 'node name, id or id prefix')
    .option('--reason <text>', 'a reason, visible to all members')
    .action(lazily(actions.cordonNode))
  node
    .command('uncordon')
    .description('place jobs on a cordoned machine again (admins only)')
    .addHelpText('after', examples('node uncordon lab-2'))
    .argument('<node>', 'node name, id or id prefix')
    .action(lazily(actions.uncordonNode))
  addRecoveryCommands({ program, node }, lazily, examples)
  addBackupCommands({ program, node }, lazily, examples)
  addGuestCommands(node, lazily, examples)
  addOfferCommands(node, lazily, examples)
}

/** Declares `roost recover` and `roost node rm`. */
function addRecoveryCommands(
  { program, node }: { readonly program: Command; readonly node: Command },
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  program
    .command('recover')
    .description('show or rebuild the job logs and volumes that have lost their quorum')
    .addHelpText('after', examples('recover', 'recover --yes', 'recover home --yes', 'recover --export saved'))
    .argument('[volume]', 'only this volume')
    .option('-y, --yes', 'rebuild them from the surviving replicas (unless you are an admin, only your own volumes)')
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
    .alias('remove')
    .description('move the replicas off a machine, alive or dead, and remove it for good (admins only)')
    .addHelpText('after', examples('node rm lab-2 --dry-run', 'node rm lab-2'))
    .argument('<node>', 'node name, id or id prefix')
    .option('--dry-run', 'only show what would move, and what stands in the way')
    .option('--force', 'remove it at once, even if data is lost')
    .addOption(new Option('--cancel', 'keep a machine whose removal is not finished').conflicts(['force', 'dryRun']))
    .option('--timeout <duration>', 'stop waiting if nothing moves for this long', '5m')
    .action(lazily(actions.removeNode))
}
