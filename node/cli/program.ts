import { Command, Option } from 'commander'
import { SETTING_KEYS, type SettingKey } from '../config/index.ts'
import type { Action, Flags } from './action.ts'
import { actions } from './commands/index.ts'
import type { Session } from './session.ts'

/** Returns whether a top-level command with this name is registered. */
export function hasCommand(program: Command, word: string): boolean {
  return program.commands.some((command) => command.name() === word)
}

/** Declares the built-in commands and their help. The implementations are in `commands/`. */
export function createProgram(session: Session): Command {
  const program = new Command('roost')
    .description('Turns any set of machines into one grid: run jobs, store files, find machines.')
    .usage('COMMAND [ARGUMENTS] [FLAGS]')
    .version(session.host.version, '--version', 'print the version')
    .helpOption('-h, --help', 'show help for a command')
    .helpCommand('help [COMMAND]', 'show help for a command')
    .option('--json', 'print one JSON document instead of text')
    .option('--verbose', 'print stack traces for errors')
    .option('--data <dir>', "the daemon's data directory")
    .option('--config <file>', 'read only this configuration file')
    .configureOutput({
      writeOut: (text) => session.host.stdout.write(text),
      writeErr: (text) => session.host.stderr.write(text),
      outputError: () => {},
    })
    .configureHelp({ showGlobalOptions: false, subcommandTerm: termOf })
    .addHelpText('after', '\nRun `roost help COMMAND` for the flags and examples of a command.')
    .exitOverride()

  const lazily =
    (load: () => Promise<Action>) =>
    async (...given: unknown[]): Promise<void> => {
      // Commander passes the arguments, then the flags, then the command.
      const [flags] = given.slice(-2) as [Flags]
      const args = given.slice(0, -2).flat() as string[]
      const action = await load()
      await action(session, args, flags, program)
    }

  program.commandsGroup('This machine:')
  program
    .command('up')
    .description('start the daemon, creating a grid if this machine is not in one')
    .addOption(new Option('--join <ticket>', 'join a grid with this ticket'))
    .addOption(new Option('--grid <name>', 'the name of a new grid').conflicts('join'))
    .addOption(setting('name', '<name>'))
    .addOption(setting('listen', '<addresses>'))
    .addOption(setting('port', '<number>'))
    .addOption(setting('announce', '<addresses>'))
    .addOption(setting('api-port', '<number>'))
    .addOption(setting('log-level', '<level>'))
    .option('--detach', 'run in the background, and return once the daemon is ready')
    .action(lazily(actions.up))
  program.command('down').description('stop the daemon and wait for it to exit').action(lazily(actions.down))
  program
    .command('status')
    .description('show the status of this node, its grid and its plugins')
    .action(lazily(actions.status))
  program
    .command('doctor')
    .description('diagnose problems on this machine and suggest fixes')
    .action(lazily(actions.doctor))
  const net = program.command('net').description('diagnose network connectivity')
  net
    .command('check')
    .description('check whether other nodes can reach this one, and suggest fixes')
    .action(lazily(actions.checkNet))

  program.commandsGroup('The grid:')
  program
    .command('join')
    .description('join a grid with a ticket and start the daemon')
    .argument('<ticket>', 'the ticket printed by `roost invite`')
    .addOption(setting('name', '<name>'))
    .addOption(setting('listen', '<addresses>'))
    .addOption(setting('port', '<number>'))
    .addOption(setting('announce', '<addresses>'))
    .addOption(setting('api-port', '<number>'))
    .action(lazily(actions.join))
  program
    .command('invite')
    .description('print a ticket that lets one machine join')
    .option('--ttl <duration>', 'how long the ticket is valid, for example 90m, 24h or 7d', '24h')
    .action(lazily(actions.invite))
  program
    .command('leave')
    .description('leave the grid, stop the daemon and delete its credentials')
    .action(lazily(actions.leave))
  const policy = program
    .command('vo')
    .description("manage the grid's virtual organisation")
    .command('policy')
    .description("manage the grid's access policy")
  policy
    .command('show')
    .description('print the policy')
    .option('--schema', 'print the Cedar schema for policies instead')
    .action(lazily(actions.showPolicy))
  policy
    .command('set')
    .description('set the policy for all nodes; run this on the machine that created the grid')
    .argument('<file>', 'rules in the Cedar language (`-` reads standard input)')
    .action(lazily(actions.setPolicy))
  policy
    .command('clear')
    .description('remove the policy, so that nothing is forbidden')
    .action(lazily(actions.clearPolicy))
  program.command('nodes').description('list the nodes known to this one').action(lazily(actions.nodes))
  const node = program.command('node').description('inspect, label or drain a node')
  node
    .command('show')
    .description("show a node's attributes and current measurements")
    .argument('<id>', 'node name, id or id prefix')
    .action(lazily(actions.showNode))
  node
    .command('label')
    .description('set attributes of this node (name=value), or remove them (-name)')
    .argument('<labels...>', 'such as site=lyon gpu.driver=550 -old')
    .allowUnknownOption()
    .action(lazily(actions.labelNode))
  node
    .command('drain')
    .description('stop accepting new units on this node; running units continue')
    .argument('[node]', 'must be this node; other machines cannot be drained remotely')
    .option('--at <time>', 'start time, for example 2h (from now) or 2026-11-22T08:00 (default: now)')
    .option('--for <duration>', 'how long to drain, for example 90m or 7d (default: until `roost node undrain`)')
    .option('--checkpoint', 'migrate jobs that support checkpoints')
    .option('--reason <words>', 'a reason, visible to all members')
    .action(lazily(actions.drainNode))
  node
    .command('undrain')
    .description('accept units again or, if the node is not draining, cancel planned maintenance')
    .argument('[node]', 'must be this node')
    .action(lazily(actions.undrainNode))
  program
    .command('find')
    .description('find live nodes that match an expression')
    .argument('<expression>', "such as 'Cores >= 8 && Memory >= 16GiB'")
    .option('-n, --count <number>', 'maximum number of results', '20')
    .option('--rank <expression>', 'sort by this expression, highest first')
    .option('--timeout <duration>', 'time limit for the search', '5s')
    .option('--explain', 'show the search plan and statistics')
    .option('--stream', 'with --json, print one line per node as it responds, then a summary')
    .action(lazily(actions.find))
  program
    .command('expr')
    .description('evaluate an expression, for example to test a query')
    .argument('<expression>', 'a ClassAd expression')
    .option('--ad <file>', 'attributes to evaluate against (`-` reads standard input)')
    .option('--target <file>', 'attributes for `TARGET` references')
    .action(lazily(actions.evaluateExpression))

  const app = program.command('app').description('publish, find and connect to applications')
  app
    .command('publish')
    .description('publish a local application under a name until it is removed')
    .argument('<name>', 'such as web or render.db')
    .option('--port <number>', 'a local port that the application listens on (repeatable)', gather)
    .option('--endpoint <address>', 'another address: host:port or scheme://host:port/path', gather)
    .option('--attribute <name=value>', 'a searchable attribute (repeatable)', gather)
    .option('--ttl <duration>', 'how long the entry stays valid after this machine stops responding', '60s')
    .action(lazily(actions.publishApplication))
  app
    .command('find')
    .description('find applications that match an expression')
    .argument('[expression]', 'such as \'Name == "web" && version >= 2\' (default: all applications)')
    .option('-n, --count <number>', 'maximum number of results', '100')
    .option('--timeout <duration>', 'time limit for the search', '5s')
    .action(lazily(actions.findApplications))
  app
    .command('rm')
    .description('unpublish an application from this machine')
    .argument('<name>')
    .action(lazily(actions.removeApplication))
  app
    .command('connect')
    .description('forward a local port to an application until interrupted')
    .argument('<name>', 'NAME for your own application, or OWNER/NAME')
    .argument('[port]', 'the local port (default: any free port)')
    .action(lazily(actions.connectApplication))

  program.commandsGroup('To try and to build:')
  const dev = program.command('dev').description('run a test grid of real daemons on this machine')
  dev
    .command('up')
    .description('start a dev grid')
    .option('-n, --count <number>', 'number of daemons', '3')
    .action(lazily(actions.devUp))
  dev.command('kill').description('kill daemon K with SIGKILL').argument('<k>').action(lazily(actions.devKill))
  dev.command('restart').description('restart daemon K').argument('<k>').action(lazily(actions.devRestart))
  dev.command('down').description('stop the dev grid and delete its data').action(lazily(actions.devDown))
  dev
    .command('demo')
    .description('start a grid, kill a node, run a job, and check each step')
    .option('--keep', 'leave the grid running')
    .action(lazily(actions.devDemo))
  program.command('sim').description('simulate a grid on virtual time (see `roost sim help`)').allowUnknownOption()
  program
    .command('completion')
    .description('print a completion script for a shell')
    .argument('<shell>', 'bash, zsh or fish')
    .action(lazily(actions.completion))

  program.commandsGroup('Plugins:')
  return program
}

/**
 * Formats a command for a help listing. Top-level commands omit their arguments, because only the names of plugin
 * commands are known there.
 */
function termOf(command: Command): string {
  const args = command.parent?.parent ? command.registeredArguments : []
  return [command.name(), ...args.map((arg) => `<${arg.name()}${arg.variadic ? '...' : ''}>`)].join(' ')
}

/** Collects the values of a repeatable flag. */
function gather(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value]
}

function setting(key: SettingKey, value: string): Option {
  const { flag, about } = SETTING_KEYS[key]
  return new Option(`${flag} ${value}`, about)
}
