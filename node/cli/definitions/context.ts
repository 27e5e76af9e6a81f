import type { Command } from 'commander'
import type { Action } from '../action.ts'
import { loadContextActions } from '../commands/index.ts'

/** Declares `roost context`. */
export function addContextCommands(
  program: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const run = (name: keyof Awaited<ReturnType<typeof loadContextActions>>) =>
    lazily(async () => (await loadContextActions())[name])
  const context = program
    .command('context')
    .description('switch between the grids that this machine is in')
    .addHelpText('after', examples('context ls', 'context use lab'))
  context
    .command('ls')
    .alias('list')
    .description('list contexts with their grids and daemons')
    .addHelpText('after', examples('context ls'))
    .action(run('list'))
  context
    .command('current')
    .description('print the name of the context that commands use')
    .addHelpText('after', examples('context current'))
    .action(run('current'))
  context
    .command('use')
    .description('make a context the current one; the other daemons keep running')
    .addHelpText('after', examples('context use lab'))
    .argument('<name>', 'the name of a context or of its grid')
    .action(run('use'))
  context
    .command('rename')
    .description('rename a context')
    .addHelpText('after', examples('context rename default home'))
    .argument('<name>')
    .argument('<new-name>')
    .action(run('rename'))
  context
    .command('rm')
    .alias('remove')
    .description('remove a context that has left its grid')
    .addHelpText('after', examples('context rm lab'))
    .argument('<name>')
    .action(run('remove'))
}
