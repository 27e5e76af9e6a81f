import type { Command } from 'commander'
import type { Action } from '../action.ts'
import { actions } from '../commands/index.ts'

/** Declares `roost api`. */
export function addApiCommands(
  program: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const api = program
    .command('api')
    .description('connect curl and your own programs to the grid')
    .addHelpText('after', examples('api env'))
  api
    .command('env')
    .description('print the socket, URL and token of the JSON API, for `eval` in a shell')
    .addHelpText('after', examples('api env', 'api env --json'))
    .action(lazily(actions.apiEnv))
  api
    .command('stop')
    .description("stop a guest's API process, which invalidates its token")
    .addHelpText('after', examples('api stop'))
    .action(lazily(actions.apiStop))
  api
    .command('serve')
    .description("run a guest's API process in the foreground; `roost api env` starts it for you")
    .addHelpText('after', examples('api serve'))
    .option('--for-daemon <directory>', 'internal: handle local files for a daemon, with the keys in this directory')
    .action(lazily(actions.apiServe))
}
