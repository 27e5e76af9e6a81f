import { Command, Option } from 'commander'
import { JOB_NETWORKS } from '../../overlay/contract/index.ts'
import { AVAILABILITY_SETTINGS } from '../../overlay/index.ts'
import { SETTING_KEYS, type SettingKey } from '../config/index.ts'
import type { Action, Flags } from './action.ts'
import {
  addAccountCommands,
  addApiCommands,
  addAuditCommands,
  addContextCommands,
  addFindCommands,
  addGridPolicyCommands,
  addMembershipCommands,
  addNodeCommands,
  addServiceCommands,
  addUiCommand,
} from './definitions/index.ts'
import { actions } from './commands/index.ts'
import { wordsOf } from './command-tree.ts'
import type { Session } from './session.ts'

/** Declares the built-in commands and their help. The implementations are in `commands/`. */
export function createProgram(session: Session): Command {
  const program = new Command('roost')
    .description('Turns any set of machines into one grid: run jobs, store files, find machines.')
    .usage('COMMAND [ARGUMENTS] [FLAGS]')
    .version(session.host.version, '--version', 'print the version; with --verbose, also the commit')
    .helpOption('-h, --help', 'show help for a command')
    .helpCommand('help [COMMAND]', 'show help for a command')
    .option('--json', 'print one JSON document instead of text')
    .option('--verbose', 'print details, and stack traces for errors')
    .option('--data <dir>', "the daemon's data directory")
    .option('--config <file>', 'read only this configuration file')
    .option('--context <name>', 'use this context instead of the current one')
    .configureOutput({
      writeOut: (text) => session.host.stdout.write(text),
      writeErr: (text) => session.host.stderr.write(text),
      outputError: () => {},
    })
    .configureHelp({ showGlobalOptions: false, subcommandTerm: termOf, commandUsage: usageOf })
    .addHelpText('after', '\nTo try roost, run `roost dev up -n 3` and then `roost run -- hostname`.')
    .addHelpText('after', 'Run `roost help COMMAND` for the flags and examples of a command.')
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

  program
    .command('up')
    .summary('start the daemon, and create a grid if necessary')
    .description('start the daemon, creating a grid if this machine is not in one')
    .addHelpText('after', examples('up --boot', 'up --detach', 'up --grid lab --name lab-1'))
    .addOption(new Option('--join <ticket>', 'join a grid with this ticket (`env` reads $ROOST_TICKET)'))
    .addOption(clientOption())
    .addOption(new Option('--grid <name>', 'the name of a new grid').conflicts('join'))
    .addOption(setting('name', '<name>'))
    .addOption(setting('listen', '<addresses>'))
    .addOption(setting('port', '<number>'))
    .addOption(setting('announce', '<addresses>'))
    .addOption(setting('connect', '<addresses>'))
    .option('--mdns', SETTING_KEYS.mdns.about)
    .addOption(availabilityOption())
    .addOption(networkOption())
    .addOption(setting('api-port', '<number>'))
    .addOption(setting('log-level', '<level>'))
    .option('--forget <flags>', 'drop flags that earlier starts left, such as `announce,mdns`, or `all`')
    .option('-d, --detach', 'run in the background, and return once the daemon is ready')
    .addOption(bootOption().implies({ detach: true }).conflicts(['service', 'watchdog']))
    .addOption(
      new Option('--service', 'for supervisors: repeat the last manual start, and never create a grid').conflicts([
        'detach',
        'forget',
        'join',
        'grid',
        'client',
      ]),
    )
    .addOption(new Option('--watchdog <duration>', 'kill the daemon if it hangs for this long').conflicts('detach'))
    .action(lazily(actions.up))
  program
    .command('down')
    .description('stop the daemon and wait for it to exit')
    .option('--hand-over', 'on an `always` machine, give its votes to machines that may sleep')
    .addHelpText('after', examples('down', 'down --hand-over'))
    .action(lazily(actions.down))
  program
    .command('status')
    .description('show the status of this node, its grid and its plugins')
    .addHelpText('after', examples('status'))
    .action(lazily(actions.status))
  program
    .command('doctor')
    .description('diagnose problems on this machine and suggest fixes')
    .addHelpText('after', examples('doctor', 'doctor --jobs', 'doctor --grid', 'doctor --tasks'))
    .option('--grid', 'check all nodes, and list their problems')
    .option('--jobs', 'also run test jobs here as another member would, including one on each GPU')
    .option('--resolve <name>', 'with --jobs: the host name that tests DNS (default: example.org)')
    .option('--tasks', "list the daemon's background tasks, with their last success and last error")
    .action(lazily(actions.doctor))
  const net = program
    .command('net')
    .description('diagnose and restore network connectivity')
    .addHelpText('after', examples('node net check', 'node net links', 'node net connect lab-2'))
  net
    .command('check')
    .description('check whether other nodes can reach this one, and suggest fixes')
    .addHelpText('after', examples('node net check'))
    .action(lazily(actions.checkNet))
  net
    .command('connect')
    .description('connect to a node of this grid whose address has changed')
    .argument('<address>', 'HOST, HOST:PORT or wss://HOST/PATH')
    .addHelpText('after', examples('node net connect lab-2', 'node net connect 192.0.2.7:7667'))
    .action(lazily(actions.connectNet))
  net
    .command('links')
    .description('show the round trip and throughput to other nodes')
    .argument('[nodes...]', 'names or ids (default: all)')
    .option('--probe', 'measure now, with up to 3 s or 64 MiB of traffic each way')
    .addHelpText('after', examples('node net links', 'node net links --probe lab-2'))
    .action(lazily(actions.showLinks))

  program
    .command('join')
    .description('join a grid with a ticket and start the daemon')
    .addHelpText(
      'after',
      examples(
        'join TICKET --boot --name lab-2',
        'join --client TICKET',
        'join TICKET --connect localhost:7000',
        'join --ticket-file /etc/roost/ticket',
      ),
    )
    .argument('[ticket]', 'the ticket printed by `roost invite` (default: $ROOST_TICKET)')
    .addOption(clientOption())
    .addOption(bootOption())
    .option(
      '--via <account>',
      'use the daemon that this Unix user shares, instead of starting one; they can see your secrets',
    )
    .option('--ticket-file <file>', 'read the ticket from a file (`-` reads standard input)')
    .addOption(setting('name', '<name>'))
    .addOption(setting('listen', '<addresses>'))
    .addOption(setting('port', '<number>'))
    .addOption(setting('announce', '<addresses>'))
    .addOption(setting('connect', '<addresses>'))
    .option('--mdns', SETTING_KEYS.mdns.about)
    .addOption(availabilityOption())
    .addOption(networkOption())
    .addOption(setting('api-port', '<number>'))
    .action(lazily(actions.join))
  program
    .command('invite')
    .description('print a ticket that lets someone else join, or with --self a machine of yours')
    .addHelpText(
      'after',
      examples('invite --ttl 1h', 'invite --self', 'invite --uses 50 --role node --label Site=lyon'),
    )
    .option('--ttl <duration>', 'how long the ticket is valid, for example 90m, 24h or 7d', '24h')
    .addOption(
      new Option('--self', 'for another machine of yours, which logs in as you').conflicts(['uses', 'role', 'label']),
    )
    .option('--uses <number>', 'how many machines can join with it', '1')
    .option('--role <role>', '`member`, or `node` for machines that only lend resources', 'member')
    .option('--label <name=value>', 'a label for the machines that join (repeatable)', collect)
    .action(lazily(actions.invite))
  program
    .command('deploy')
    .description('install or upgrade roost on machines over ssh, and join them')
    .addHelpText('after', examples('deploy lab-2 lab-3 --label Site=lyon', 'deploy --hosts hosts.txt --cores 50%'))
    .argument('[hosts...]', 'machines that ssh reaches without a prompt')
    .option('--hosts <file>', 'a file with one host per line, followed by its labels and flags')
    .option('-F, --ssh-config <file>', "ssh's configuration file (default: your own)")
    .option('--package <file>', 'a roost tarball, one per architecture (default: this installation)', collect)
    .addOption(
      new Option(
        '--role <role>',
        '`node` only lends, `member` adds the account there as a member, `self` logs it in as you',
      )
        .choices(['node', 'member', 'self'])
        .default('node'),
    )
    .option('--label <name=value>', 'a label for all the machines (repeatable)', collect)
    .addOption(availabilityOption())
    .action(lazily(actions.deploy))
  const upgrade = program
    .command('upgrade')
    .description('install the build that an admin offers, and go back if it does not start')
    .addHelpText('after', examples('upgrade', 'upgrade --dry-run', 'upgrade --prefix ~/.local'))
    .option('--prefix <dir>', 'install into lib/ and bin/ there (default: where the daemon is installed)')
    .option('--dry-run', 'only show the offer')
    .option('-y, --yes', 'do not ask')
    .action(lazily(actions.upgrade))
  upgrade
    .command('offer')
    .description("as an admin, offer a build to the machines' owners")
    .addHelpText('after', examples('upgrade offer roost-*.tar.gz roost_*.deb'))
    .argument('<packages...>', 'the tarballs and Debian packages of one build')
    .action(lazily(actions.offerBuild))
  upgrade
    .command('withdraw')
    .description('as an admin, withdraw the offer')
    .addHelpText('after', examples('upgrade withdraw'))
    .action(lazily(actions.withdrawOffer))
  program
    .command('leave')
    .description("move this machine's data and jobs to others, and leave the grid")
    .addHelpText('after', examples('leave --dry-run', 'leave'))
    .option('--dry-run', 'only show what would move, and what stands in the way')
    .option('--force', 'leave at once, even if data is lost')
    .addOption(new Option('--cancel', 'stay in the grid after an interrupted leave').conflicts(['force', 'dryRun']))
    .option('--timeout <duration>', 'stop waiting if nothing moves for this long', '5m')
    .action(lazily(actions.leave))
  addServiceCommands(program, lazily, examples)
  program
    .command('uninstall')
    .description("remove roost's services, system files and program from this machine")
    .addHelpText('after', examples('uninstall --dry-run', 'uninstall', 'uninstall --delete-data'))
    .option('--delete-data', 'also delete your keys, configuration and data; run `roost leave` first')
    .option('--keep-setup', 'keep the files of `roost service setup`, which only root can delete')
    .addOption(
      new Option('--old-versions', 'only delete the unused versions that `roost deploy` has installed').conflicts([
        'deleteData',
        'keepSetup',
      ]),
    )
    .option('--dry-run', 'only show what would be removed')
    .option('-y, --yes', 'do not ask')
    .action(lazily(actions.uninstall))
  addUiCommand(program, lazily, examples)
  program
    .command('serve')
    .description('open the grid to other programs')
    .addHelpText('after', examples('serve api env', 'serve prometheus on', 'serve tes'))
  addApiCommands(program, lazily, examples)
  addContextCommands(program, lazily, examples)
  const vo = program
    .command('vo')
    .description("manage the grid's virtual organisation")
    .addHelpText('after', examples('vo members', 'vo policy show'))
  addAccountCommands(vo, lazily, examples)
  addMembershipCommands(vo, lazily, examples)
  addGridPolicyCommands(vo, lazily, examples)
  addAuditCommands({ program, vo }, lazily, examples)
  program
    .command('nodes')
    .description('list the nodes known to this one')
    .option('--format <format>', 'table, csv, json, or glue2 for GLUE 2.0 in LDIF', 'table')
    .option('--csv', 'same as --format csv')
    .option('--grids <names>', 'cover several grids: `all`, or a comma-separated list of contexts')
    .addHelpText('after', examples('nodes', 'nodes --format glue2 >grid.ldif'))
    .action(lazily(actions.nodes))
  addNodeCommands(program, lazily, examples)
  addFindCommands(program, lazily, examples)
  program
    .command('expr')
    .description('evaluate an expression, for example to test a query')
    .addHelpText('after', examples("dev expr '2GiB / 4'", "dev expr 'Cores >= 8' --ad machine.json"))
    .argument('<expression>', 'a ClassAd expression')
    .option('--ad <file>', 'attributes to evaluate against (`-` reads standard input)')
    .option('--target <file>', 'attributes for `TARGET` references')
    .action(lazily(actions.evaluateExpression))

  const app = program
    .command('app')
    .description('publish, find and connect to applications')
    .addHelpText('after', examples('app publish web --port 8080', 'app connect web 9000'))
  app
    .command('publish')
    .description('publish a local application under a name until it is removed')
    .addHelpText(
      'after',
      examples('app publish web --port 8080 --attribute version=2', 'app publish wiki --port 80 --allow everyone'),
    )
    .argument('<name>', 'such as web or render.db')
    .option('--port <number>', 'a local port that the application listens on (repeatable)', collect)
    .option('--endpoint <address>', 'another address: host:port or scheme://host:port/path', collect)
    .option('--allow <names>', 'members, groups or `everyone` who may connect besides you (repeatable)', collect)
    .option('--attribute <name=value>', 'a searchable attribute (repeatable)', collect)
    .option('--ttl <duration>', 'how long the entry stays valid after this machine stops responding', '60s')
    .action(lazily(actions.publishApplication))
  app
    .command('find')
    .description('find applications that match an expression')
    .addHelpText('after', examples("app find 'version >= 2'"))
    .argument('[expression]', 'such as \'Name == "web" && version >= 2\' (default: all applications)')
    .option('-n, --count <number>', 'maximum number of results', '100')
    .option('--timeout <duration>', 'time limit for the search', '5s')
    .action(lazily(actions.findApplications))
  app
    .command('rm')
    .alias('remove')
    .description('unpublish an application from this machine')
    .addHelpText('after', examples('app rm web', 'app rm web --node lab-2'))
    .option('--node <node>', 'unpublish your application from another machine instead')
    .argument('<name>')
    .action(lazily(actions.removeApplication))
  app
    .command('connect')
    .description('forward a local port to an application until interrupted')
    .addHelpText('after', examples('app connect web 9000'))
    .argument('<name>', 'NAME for your own application, or OWNER/NAME')
    .argument('[port]', 'the local port (default: any free port)')
    .option('--any-user', 'let every Unix user of this machine use the port, with your rights')
    .action(lazily(actions.connectApplication))

  const dev = program
    .command('dev')
    .description('run a test grid on this machine, or try an expression')
    .addHelpText('after', examples('dev up -n 3', 'dev demo'))
  dev
    .command('up')
    .description('start a dev grid')
    .addHelpText('after', examples('dev up -n 5', 'dev up -n 4 --members 2'))
    .option('-n, --count <number>', 'number of daemons', '3')
    .option('--members <number>', "number of members, who own the daemons in turn and isolate each other's jobs", '1')
    .action(lazily(actions.devUp))
  dev
    .command('kill')
    .description('kill daemon K with SIGKILL')
    .addHelpText('after', examples('dev kill 2'))
    .argument('<k>')
    .action(lazily(actions.devKill))
  dev
    .command('restart')
    .description('restart daemon K on the same port')
    .addHelpText('after', examples('dev restart 2'))
    .argument('<k>')
    .action(lazily(actions.devRestart))
  dev
    .command('add')
    .description('add daemons to the dev grid')
    .addHelpText('after', examples('dev add', 'dev add -n 2'))
    .option('-n, --count <number>', 'number of daemons', '1')
    .action(lazily(actions.devAdd))
  dev
    .command('partition')
    .description('cut the network between groups of daemons, or restore it')
    .addHelpText('after', examples('dev partition 3', 'dev partition 1,2 3,4', 'dev partition --heal'))
    .argument('[side...]', 'daemon numbers, separated by commas; the remaining daemons form another side')
    .option('--heal', 'end the partition')
    .action(lazily(actions.devPartition))
  dev
    .command('down')
    .description('stop the dev grid and delete its data')
    .addHelpText('after', examples('dev down'))
    .action(lazily(actions.devDown))
  dev
    .command('demo')
    .description('start a grid, kill a node, run a job, and check each step')
    .addHelpText('after', examples('dev demo --keep'))
    .option('--keep', 'leave the grid running')
    .action(lazily(actions.devDemo))
  dev
    .command('example')
    .description('copy a small example project to try roost with')
    .addHelpText('after', examples('dev example'))
    .argument('[directory]', 'the directory to create', 'regression')
    .action(lazily(actions.devExample))
  program
    .command('sim')
    .description('simulate a grid on virtual time (see `roost sim help`)')
    .addHelpText('after', examples('sim run smoke --nodes 200'))
    .allowUnknownOption()
  program
    .command('sdk')
    .description('print the path of a library for your programs, to install it from')
    .addHelpText('after', examples('sdk python'))
    .argument('<language>', 'python: a wheel for `pip install`; cpp or java: a source directory')
    .action(lazily(actions.sdk))
  program
    .command('completion')
    .description('print a completion script for a shell')
    .addHelpText('after', examples('completion bash'))
    .argument('<shell>', 'bash, zsh or fish')
    .argument('[words...]', 'after `--`: print the candidates for the last word instead, as the script asks for them')
    .action(lazily(actions.completion))

  return program
}

/**
 * Formats a command for a help listing. Top-level commands omit their arguments, because only the names of plugin
 * commands are known there.
 */
function termOf(command: Command): string {
  const args = command.parent?.parent ? command.registeredArguments : []
  const terms = args.map((arg) => {
    const name = `${arg.name()}${arg.variadic ? '...' : ''}`
    return arg.required ? `<${name}>` : `[${name}]`
  })
  return [command.name(), ...terms].join(' ')
}

/** Formats a command's usage line without its aliases. */
function usageOf(command: Command): string {
  return ['roost', ...wordsOf(command), command.usage()].join(' ')
}

/** Collects the values of a repeatable flag. */
function collect(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value]
}

function clientOption(): Option {
  const about = 'join as a client, which submits jobs and uses files, but runs and stores nothing'
  return new Option('--client', about).conflicts(['cores', 'memory', 'gpus', 'disk', 'when', 'announce'])
}

function bootOption(): Option {
  return new Option('--boot', 'run in the background now and after every boot, as with `roost service install`')
}

function setting(key: SettingKey, value: string): Option {
  const { flag, about } = SETTING_KEYS[key]
  return new Option(`${flag} ${value}`, about)
}

function examples(...commands: readonly string[]): string {
  return ['\nExamples:', ...commands].join('\n  roost ')
}

function networkOption(): Option {
  const about =
    "what other members' jobs can reach; internet (the default) leaves out your LAN and VPN, private does not"
  return new Option('--network <kind>', about).choices(JOB_NETWORKS).conflicts('client')
}

function availabilityOption(): Option {
  return new Option('--availability <kind>', SETTING_KEYS.availability.about)
    .choices(AVAILABILITY_SETTINGS)
    .conflicts('client')
}
