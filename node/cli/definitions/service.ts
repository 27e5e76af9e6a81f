import { Option, type Command } from 'commander'
import type { Action } from '../action.ts'
import { loadServiceActions } from '../commands/index.ts'

const INSTALL_HELP = `
The service takes over from a running daemon. It keeps the flags and variables of
your last \`roost up\` or \`roost join\`, and never creates a grid.`

/** Declares `roost service`. */
export function addServiceCommands(
  program: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const service = program
    .command('service')
    .description('start the daemon at boot, and restart it after a crash or a hang')
    .addHelpText('after', examples('service install', 'service status'))
  const add = (name: keyof Awaited<ReturnType<typeof loadServiceActions>>, about: string): Command =>
    service
      .command(name)
      .description(about)
      .action(lazily(async () => (await loadServiceActions())[name]))
  const withScope = (command: Command): Command =>
    command
      .addOption(new Option('--user', "your user's service (default, except for root)").conflicts(['system', 'runAs']))
      .option('--system', 'a system service, which only root can change')
      .option('--run-as <account>', "the system service for this Unix user's daemon")

  withScope(add('install', 'install, enable and start a systemd unit or a launchd agent'))
    .addOption(new Option('--manager <name>', 'the init system (default: detected)').choices(['systemd', 'launchd']))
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
  add('apparmor', "as root, let ordinary users' daemons isolate jobs on Ubuntu 24.04 and later")
    .option('--dry-run', 'print the profile and change nothing')
    .addHelpText('after', examples('service apparmor'))
}
