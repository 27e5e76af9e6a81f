import { Argument, type Command } from 'commander'
import type { Action } from '../action.ts'
import { loadVoActions, actions } from '../commands/index.ts'
import { withListing } from './listing.ts'
import { addQuotaCommands } from './quota.ts'
import { addQueueCommands } from './queue.ts'

/** Declares the membership commands under `roost vo`. */
export function addMembershipCommands(
  vo: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const run = (name: keyof Awaited<ReturnType<typeof loadVoActions>>) =>
    lazily(async () => (await loadVoActions())[name])
  withListing(vo.command('members'), run('members'), examples)
    .description('list members with their roles, groups and machines')
    .addHelpText('after', examples('vo members'))
  vo.command('revoke')
    .description('remove members, with their machines and jobs, or single nodes; this is permanent')
    .addHelpText('after', examples('vo revoke bob', 'vo revoke bob --drain 2h', 'vo revoke lab-7'))
    .argument('<names...>', 'names or ids of members and nodes')
    .option('--drain <duration>', "let the members' running jobs continue for this long")
    .option('--cascade', 'also remove everyone whom they invited, and undo their admin actions')
    .option('--force', 'revoke at once, without checking which files and results are lost with the machines')
    .action(run('revoke'))
  vo.command('handover')
    .description("give a member's volumes and jobs to another; the first can then no longer use the grid")
    .addHelpText('after', examples('vo handover bob carol', 'vo handover --undo bob'))
    .argument('<from>', 'a name or id')
    .argument('[to]', 'the member who takes over')
    .option('--undo', 'reverse an earlier handover')
    .action(lazily(actions.handover))
  vo.command('role')
    .description("set a member's role")
    .addHelpText('after', examples('vo role bob admin'))
    .argument('<member>', 'a name or id')
    .addArgument(
      new Argument('<role>', 'a member with the role `node` (or `node-only`) only lends machines').choices([
        'admin',
        'member',
        'node',
        'node-only',
      ]),
    )
    .action(run('role'))
  vo.command('rename')
    .description("change a member's name, for example if two people have the same one")
    .addHelpText('after', examples('vo rename ubuntu@lab-7 bob'))
    .argument('<member>', 'a name, NAME@MACHINE or id')
    .argument('<name>', 'the new name')
    .action(run('rename'))
  const group = withListing(vo.command('group'), run('groups'), examples)
    .description('list groups, or change their members')
    .addHelpText('after', examples('vo group', 'vo group add physics alice bob'))
  group
    .command('add')
    .description('add members to a group, creating it if necessary')
    .addHelpText('after', examples('vo group add physics alice bob'))
    .argument('<group>')
    .argument('<members...>')
    .action(run('addToGroup'))
  group
    .command('rm')
    .alias('remove')
    .description('remove members from a group')
    .addHelpText('after', examples('vo group rm physics bob'))
    .argument('<group>')
    .argument('<members...>')
    .action(run('removeFromGroup'))
  group
    .command('sync')
    .description('make the groups that a file lists match their LDAP groups')
    .addHelpText('after', examples('vo group sync ldap.yaml --dry-run', 'vo group sync ldap.yaml'))
    .argument('<file>', 'a YAML file with the server, the groups, and the member id of each LDAP user')
    .option('--dry-run', 'print the changes without making them')
    .action(lazily(actions.syncGroups))
  const inviters = withListing(vo.command('inviters'), run('inviters'), examples)
    .description('show or change who may invite, besides the admins')
    .addHelpText('after', examples('vo inviters', 'vo inviters add everyone'))
  inviters
    .command('add')
    .description('let others invite people and ownerless machines')
    .addHelpText('after', examples('vo inviters add everyone', 'vo inviters add bob staff'))
    .argument('<names...>', 'members, groups or `everyone`')
    .action(run('addInviters'))
  inviters
    .command('rm')
    .alias('remove')
    .description('take back the right to invite; tickets that relied on it stop working')
    .addHelpText('after', examples('vo inviters rm everyone'))
    .argument('<names...>', 'members, groups or `everyone`')
    .action(run('removeInviters'))
  addQuotaCommands(vo, lazily, examples)
  addQueueCommands(vo, lazily, examples)
  withListing(vo.command('tickets'), run('tickets'), examples)
    .description('list open tickets, or cancel one')
    .addHelpText('after', examples('vo tickets --all'))
    .option('-a, --all', 'include used, expired and cancelled tickets')
    .command('cancel')
    .aliases(['rm', 'remove'])
    .description('cancel a ticket; machines that have used it stay in the grid')
    .addHelpText('after', examples('vo tickets cancel 3f9a1c0b7d2e4a65'))
    .argument('<id>', 'the id shown by `roost vo tickets`, or the ticket itself')
    .action(run('cancelTicket'))
  vo.command('backup')
    .description('write a recovery file, whose holder can become an admin')
    .addHelpText('after', examples('vo backup lab.recovery'))
    .argument('<file>', 'the file to create')
    .action(run('backup'))
  vo.command('recover')
    .description('become an admin with a recovery file')
    .addHelpText('after', examples('vo recover lab.recovery'))
    .argument(
      '<file>',
      'the recovery file, or authority.key for a grid that comes from release 0.1 (`-` reads standard input)',
    )
    .action(run('recover'))
  vo.command('rotate')
    .description('replace your admin key; you keep your jobs and volumes')
    .addHelpText('after', examples('vo rotate'))
    .action(run('rotate'))
  vo.command('dissolve')
    .description('end the grid permanently: all jobs stop and volumes become unreadable')
    .addHelpText('after', examples('vo dissolve lab'))
    .argument('<grid>', "the grid's name, as confirmation")
    .action(run('dissolve'))
}
