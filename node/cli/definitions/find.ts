import { Option, type Command } from 'commander'
import type { Action } from '../action.ts'
import { actions } from '../commands/index.ts'

/** Declares `roost find` and `roost node attributes`. */
export function addFindCommands(
  program: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const append = (names: string, before?: string): string => (before ? `${before},${names}` : names)
  program
    .command('find')
    .description('find live machines by their attributes')
    .addHelpText(
      'after',
      examples(
        'find --cores 8 --memory 16GiB --software python3',
        "find 'Cores >= 8 && Memory >= 16GiB' --columns Site,FreeCores",
        'find --rank FreeMemory -n 3',
        'find --summary Memory',
        "find 'FreeGpus > 0' --watch",
      ),
    )
    .argument('[expression...]', "such as 'Cores >= 8 && Memory >= 16GiB' (default: all machines)")
    .option('--cores <number>', 'at least this many cores')
    .option('--memory <size>', 'at least this much memory, such as 16GiB')
    .option('--gpus <count>', 'at least this many GPUs, such as 2 or a100:2')
    .option('--software <names>', 'all of these programs, such as python3,gcc/12 (repeatable)', append)
    .option(
      '--columns <attributes>',
      'show these attributes, such as Site,FreeCores (see `roost node attributes`)',
      append,
    )
    .addOption(
      new Option('--summary <attribute>', "show this attribute's distribution over all matches").conflicts([
        'watch',
        'columns',
        'count',
        'rank',
        'explain',
        'stream',
      ]),
    )
    .addOption(
      new Option('-w, --watch', 'report machines as they start and stop matching, until interrupted').conflicts([
        'count',
        'rank',
        'explain',
        'timeout',
      ]),
    )
    .addOption(
      new Option('-n, --count <number>', 'maximum number of results').default(
        '20',
        '20 with an expression, otherwise all',
      ),
    )
    .option('--rank <expression>', 'sort by this expression, highest first; undefined counts as 0')
    .addOption(
      new Option('--timeout <duration>', 'time limit for the search').default('5s', '5s, or 60s for all matches'),
    )
    .option('--explain', 'show the search plan and statistics')
    .option('--stream', 'with --json, print one line per node as it responds, then a summary')
    .addOption(
      new Option('--grids <names>', 'cover several grids: `all`, or a comma-separated list of contexts').conflicts([
        'watch',
        'summary',
        'stream',
      ]),
    )
    .action(lazily(actions.find))
  program
    .command('attributes')
    .description('list the attributes that machines can be searched by')
    .addHelpText('after', examples('node attributes', 'node attributes gpu'))
    .argument('[text]', 'only the attributes with this in their name')
    .action(lazily(actions.listAttributes))
}
