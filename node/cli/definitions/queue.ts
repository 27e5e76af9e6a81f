import type { Command } from 'commander'
import type { Action } from '../action.ts'
import { loadQueueActions } from '../commands/index.ts'
import { withListing } from './listing.ts'

/** Declares `roost vo queue`. */
export function addQueueCommands(
  vo: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const run = (name: keyof Awaited<ReturnType<typeof loadQueueActions>>) =>
    lazily(async () => (await loadQueueActions())[name])
  const queue = withListing(vo.command('queue'), run('list'), examples)
    .description('list the named queues for jobs, or change them')
    .addHelpText('after', examples('vo queue ls', 'vo queue create short --max-time 1h'))
  const withSettings = (name: string): Command =>
    queue
      .command(name)
      .argument('<name>', 'the name of the queue')
      .option('-w, --where <expression>', 'use only nodes that match this expression')
      .option('--rank <expression>', 'the rank of jobs that have none')
      .option('--priority <number>', 'the default and highest priority')
      .option('--allow <names...>', 'the groups and members who may use it (default: all)')
      .option('--default-time <duration>', 'time limit of jobs that have none (default: --max-time)')
      .option('--default-cores <count>', 'default cores per node')
      .option('--default-memory <size>', 'default memory per node (default: --max-memory)')
      .option('--default-gpus <count>', 'default GPUs per node')
      .option('--max-time <duration>', 'longest time limit')
      .option('--max-cores <count>', 'most cores per node')
      .option('--max-memory <size>', 'most memory per node')
      .option('--max-gpus <count>', 'most GPUs per node')
      .option('--max-nodes <count>', 'most nodes per job')
  withSettings('create')
    .description('create a queue (admins only)')
    .addHelpText('after', examples("vo queue create gpu --where 'Gpus > 0' --max-time 12h --allow ml"))
    .action(run('create'))
  withSettings('set')
    .description('change settings for new jobs, and keep the others; `unset` removes one')
    .addHelpText('after', examples('vo queue set gpu --max-time 2d --priority unset'))
    .action(run('set'))
  queue
    .command('rm')
    .alias('remove')
    .description('remove a queue; its jobs continue')
    .addHelpText('after', examples('vo queue rm gpu'))
    .argument('<name>', 'the name of the queue')
    .action(run('remove'))
}
