import { Option, type Command } from 'commander'
import type { Action } from '../action.ts'
import { loadServiceActions, loadSetupActions } from '../commands/index.ts'

const INSTALL_HELP = `
The service takes over from a running daemon. It keeps the flags and variables of
your last \`roost up\` or \`roost join\`, and never creates a grid.`

const SETUP_HELP = `
It installs what this machine needs of the following, through sudo unless you are root:
  an AppArmor profile, without which Ubuntu 24.04 and later let no user isolate jobs
  a needrestart rule, without which a library update ends a system service's jobs
  a NetworkManager hook, which gives the daemon time to hand over before a suspend`

/** Declares `roost service`. */
export function addServiceCommands(
  program: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const service = program
    .command('service')
    .description('start the daemon at boot, and restart it after a crash or a hang')
    .addHelpText('after', examples('service install', 'service setup', 'service status'))
  const add = (name: 'install' | 'uninstall' | 'status' | 'restart', about: string): Command =>
    service
      .command(name)
      .description(about)
      .action(lazily(async () => (await loadServiceActions())[name]))
  const withScope = (command: Command): Command =>
    command
      .addOption(new Option('--user', "your user's service (default, except for root)").conflicts(['system', 'runAs']))
      .option('--system', 'a system service, which only root can change')
      .option('--run-as <account>', "the system service for this Unix user's daemon")

  withScope(add('install', 'install, enable and start a systemd unit, a launchd agent or a crontab entry'))
    .addOption(
      new Option('--manager <name>', 'the init system (default: launchd on macOS, otherwise systemd)').choices([
        'systemd',
        'launchd',
        'cron',
      ]),
    )
    .option('--no-start', 'only write and enable it, for example in a machine image')
    .option('--reset', 'forget the flags and variables of earlier starts')
    .option('--dry-run', 'print the files and change nothing')
    .addHelpText('after', INSTALL_HELP)
    .addHelpText('after', examples('service install', 'service install --run-as roost', 'service install --dry-run'))
  for (const [name, about] of [
    ['uninstall', "stop the service and this machine's jobs, and remove it; all data is kept"],
    ['status', 'show the state of the service; exits with 3 unless it is running'],
    ['restart', 'start or restart the service; jobs keep running'],
  ] as const)
    withScope(add(name, about)).addHelpText('after', examples(`service ${name}`))
  service
    .command('setup')
    .description('show and make the changes to this machine that need root')
    .option('--stay-awake', 'also block suspend while jobs run')
    .option('--no-stay-awake', 'allow suspend again')
    .option('--run-as <account>', 'the Unix user whose daemon may block suspend (default: you)')
    .addOption(new Option('--remove', 'undo the changes').conflicts('stayAwake'))
    .option('--dry-run', 'only show the changes')
    .option('-y, --yes', 'do not ask')
    .addHelpText('after', SETUP_HELP)
    .addHelpText('after', examples('service setup', 'service setup --stay-awake', 'service setup --remove'))
    .action(lazily(async () => (await loadSetupActions()).setup))
  service
    .command('apparmor')
    .description('as root, install only the AppArmor profile of `roost service setup`')
    .action(lazily(async () => (await loadSetupActions()).apparmor))
    .option('--dry-run', 'print the profile and change nothing')
    .addHelpText('after', examples('service apparmor'))
}
