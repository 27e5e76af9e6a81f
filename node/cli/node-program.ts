import type { Command } from 'commander'
import type { Action } from './action.ts'
import { addGuestCommands } from './account-program.ts'
import { actions } from './commands/index.ts'
import { addOfferCommands } from './offer-program.ts'
import { addNodePolicyCommands } from './policy-program.ts'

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
    .allowUnknownOption()
    .action(lazily(actions.labelNode))
  node
    .command('drain')
    .description('stop accepting new units on this node; running units continue')
    .addHelpText('after', examples("node drain --for 2h --reason 'new disks'"))
    .argument('[node]', 'must be this node; other machines cannot be drained remotely')
    .option('--at <time>', 'start time, for example 2h (from now) or 2026-11-22T08:00 (default: now)')
    .option('--for <duration>', 'how long to drain, for example 90m or 7d (default: until `roost node undrain`)')
    .option('--checkpoint', 'migrate jobs that support checkpoints')
    .option('--reason <words>', 'a reason, visible to all members')
    .action(lazily(actions.drainNode))
  node
    .command('undrain')
    .description('accept units again or, if the node is not draining, cancel planned maintenance')
    .addHelpText('after', examples('node undrain'))
    .argument('[node]', 'must be this node')
    .action(lazily(actions.undrainNode))
  addGuestCommands(node, lazily, examples)
  addOfferCommands(node, lazily, examples)
}
