import type { Command } from 'commander'

/** Makes a command under `roost vo` print a listing, both by itself and with the subcommand `ls`. */
export function withListing(
  command: Command,
  action: (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): Command {
  command
    .command('ls')
    .alias('list')
    .description(`the same as \`roost vo ${command.name()}\``)
    .addHelpText('after', examples(`vo ${command.name()} ls`))
    .action(() => action(command.opts(), command))
  return command.action(action)
}
