import type { Command } from 'commander'
import type { Action } from '../action.ts'
import { actions } from '../commands/index.ts'

/** Declares `roost serve api`. */
export function addApiCommands(
  program: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const api = program
    .command('api')
    .description('connect curl and your own programs to the grid')
    .addHelpText('after', examples('serve api token create --scope read', 'serve api env'))
  api
    .command('env')
    .description('print the socket, URL and unrestricted token of the JSON API, for `eval` in a shell')
    .addHelpText('after', examples('serve api env', 'serve api env --json'))
    .action(lazily(actions.apiEnv))
  const token = api
    .command('token')
    .description('manage API tokens, which have a scope and an expiry')
    .addHelpText('after', examples('serve api token create --scope read', 'serve api token ls'))
  token
    .command('create')
    .description('create a token and print it with the URL, for `eval` in a shell')
    .requiredOption(
      '--scope <scopes>',
      'read, jobs, files or admin; separate several with commas',
      (scope, earlier?: string) => (earlier ? `${earlier},${scope}` : scope),
    )
    .option('--ttl <duration>', 'how long it is valid, at most 365d', '30d')
    .option('--name <name>', 'a name by which to recognise and revoke it')
    .addHelpText(
      'after',
      examples(
        'serve api token create --scope read --name dashboard',
        'serve api token create --scope jobs,files --ttl 8h',
      ),
    )
    .action(lazily(actions.createToken))
  token
    .command('ls')
    .alias('list')
    .description('list the tokens')
    .addHelpText('after', examples('serve api token ls'))
    .action(lazily(actions.listTokens))
  token
    .command('revoke')
    .aliases(['rm', 'remove'])
    .argument('<id>', "the token's id or name")
    .description('revoke a token and end its open requests')
    .addHelpText('after', examples('serve api token revoke dashboard'))
    .action(lazily(actions.revokeToken))
  api
    .command('stop')
    .description("stop a guest's API process, which invalidates its token")
    .addHelpText('after', examples('serve api stop'))
    .action(lazily(actions.apiStop))
  api
    .command('serve')
    .description("run a guest's API process in the foreground; `roost serve api env` starts it for you")
    .addHelpText('after', examples('serve api serve'))
    .option('--for-daemon <directory>', 'internal: handle local files for a daemon, with the keys in this directory')
    .action(lazily(actions.apiServe))
}
