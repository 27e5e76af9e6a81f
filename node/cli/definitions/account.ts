import { Argument, type Command } from 'commander'
import type { Action } from '../action.ts'
import { actions, loadAccountActions } from '../commands/index.ts'
import { withListing } from './listing.ts'

type Lazily = (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>
type Examples = (...commands: readonly string[]) => string

/** Declares the commands under `roost vo` with which a member manages their machines. */
export function addAccountCommands(vo: Command, lazily: Lazily, examples: Examples): void {
  const run = (name: 'logout' | 'sessions' | 'grant' | 'sshKeys' | 'addSshKey' | 'removeSshKey') =>
    lazily(async () => (await loadAccountActions())[name])
  vo.command('login')
    .description('log in on this machine as an existing member, with a ticket or an SSH key')
    .addHelpText(
      'after',
      examples('vo login TICKET', 'vo login --ssh-key ~/.ssh/id_ed25519 --expires 8h', 'vo login --via alice'),
    )
    .argument('[ticket]', "a ticket from `roost invite --self`, or the grid's address from `roost vo ssh-key`")
    .option('--ticket-file <file>', 'read the ticket from a file (`-` reads standard input)')
    .option(
      '--ssh-key <file>',
      'a private key, or the public key of one in your agent (default: as for `vo ssh-key add`)',
    )
    .option('--expires <duration>', 'end the session after this long, for example 8h or 30d')
    .option('--via <account>', 'use the daemon that this Unix user shares')
    .option('--client', 'if this machine is not in the grid yet, join it as a client')
    .option('--name <name>', 'if this machine is not in the grid yet, its name')
    .action(lazily(actions.login))
  vo.command('logout')
    .description('end this session or others; your jobs and volumes stay')
    .addHelpText('after', examples('vo logout', 'vo logout laptop --stolen'))
    .argument('[sessions...]', 'names or ids from `roost vo sessions` (default: this one)')
    .option(
      '--stolen',
      'also remove its machine from the grid, and end the sessions and SSH keys that its thief could have',
    )
    .option('--member <name>', "end another member's session (admins only)")
    .option('--force', 'log out even if you could never log in again')
    .action(run('logout'))
  withListing(vo.command('sessions'), run('sessions'), examples)
    .description('list the machines on which you are logged in')
    .addHelpText('after', examples('vo sessions', 'vo sessions --all --member bob'))
    .option('-a, --all', 'include sessions that have ended or expired')
    .option('--member <name>', "list another member's sessions")
    .command('grant')
    .description('give your admin rights to another of your sessions too')
    .addHelpText('after', examples('vo sessions grant laptop'))
    .argument('<session>', 'a name or id')
    .action(run('grant'))
  const keys = withListing(vo.command('ssh-key'), run('sshKeys'), examples)
    .description('list, add or remove the SSH keys that can log in as you')
    .addHelpText('after', examples('vo ssh-key', 'vo ssh-key add'))
  keys
    .command('add')
    .description('register an SSH key; it signs once, to prove that it is yours')
    .addHelpText('after', examples('vo ssh-key add ~/.ssh/id_ed25519'))
    .argument('[file]', "the key (default: ~/.ssh/id_ed25519, id_ecdsa or id_rsa, or else your agent's first key)")
    .option('--name <name>', 'a name for the key (default: its file name)')
    .action(run('addSshKey'))
  keys
    .command('rm')
    .alias('remove')
    .description('remove an SSH key; the sessions that it opened stay')
    .addHelpText('after', examples('vo ssh-key rm id_ed25519'))
    .argument('<key>', 'a name, id or fingerprint')
    .option('--stolen', 'also end the sessions that it opened, except this one')
    .action(run('removeSshKey'))
}

/** Declares `roost node guests`. */
export function addGuestCommands(node: Command, lazily: Lazily, examples: Examples): void {
  node
    .command('guests')
    .description('let the other Unix users of this machine use your daemon, each as themselves')
    .addHelpText('after', examples('node guests on'))
    .addArgument(new Argument('[setting]', 'without it, show the current setting').choices(['on', 'off']))
    .action(lazily(async () => (await loadAccountActions()).guests))
}
