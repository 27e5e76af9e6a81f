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
    .addHelpText('after', examples('context list', 'context use lab'))
  context
    .command('list')
    .alias('ls')
    .description('list contexts with their grids and daemons')
    .addHelpText('after', examples('context list'))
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
    .command('remove')
    .alias('rm')
    .description('remove a context that has left its grid')
    .addHelpText('after', examples('context remove lab'))
    .argument('<name>')
    .action(run('remove'))
}
