import type { Command } from 'commander'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { withFlagAlias } from '../../../../lib/terminal/index.ts'
import { examplesFor } from '../examples.ts'
import type { PublishOptions } from './publish.ts'
import type { QueryOptions } from './query.ts'

const examples = examplesFor('sql')

/** Declares `roost sql` and its subcommands. */
export function registerSql(program: Command, context: CommandContext): void {
  const sql = withFlagAlias(program.command('sql'), '--interval <duration>', 'every')
    .description('query nodes, metrics, jobs and more with SQL')
    .argument('[query...]', 'a SQLite SELECT statement in quotes, or - to read it from stdin')
    .option('--format <format>', 'table, csv or json (default: table)')
    .option('--csv', 'same as --format csv')
    .option('-f, --follow', 'keep printing new rows')
    .option('--every <duration>', 'how often --follow checks for new rows (default: 2s)')
    .option('--explain', 'show what would run at the nodes, without running it')
    .option('--timeout <duration>', 'time limit, at most 10m (default: 30s)')
    .option('--allow-partial', 'exit with 0 even if some nodes do not answer')
    .addHelpText(
      'after',
      examples(
        "'SELECT site, count(*), avg(load) FROM nodes GROUP BY site'",
        "--csv 'SELECT owner, sum(core_seconds) FROM usage GROUP BY owner'",
        `--follow "SELECT id, name, reason FROM jobs WHERE state = 'failed'"`,
      ),
    )
    .action(async (words: string[], options: QueryOptions) =>
      (await import('./query.ts')).runSql(context, words, options),
    )
  sql
    .command('tables')
    .description('list the tables, or the columns of one')
    .argument('[table]', 'table name')
    .addHelpText('after', examples('tables', 'tables jobs'))
    .action(async (table: string | undefined) => (await import('./tables.ts')).listTables(context, table, sql.opts()))
  sql
    .command('publish')
    .description('add rows to a table that you can query from any machine')
    .argument('<table>', 'table name; the first row creates it')
    .argument('[values...]', 'one row as COLUMN=VALUE; without it, reads JSON objects from stdin')
    .option('--keep <duration>', 'how long to keep the rows, at most 365d (default: 7d)')
    .option('--shared', 'let every member query these rows')
    .option('--replace', 'remove your earlier rows of this table at this node')
    .addHelpText('after', examples('publish runs model=small loss=0.31', 'publish runs --keep 30d <rows.jsonl'))
    .action(async (table: string, values: string[], options: PublishOptions) =>
      (await import('./publish.ts')).publishRows(context, table, values, options),
    )
  sql
    .command('unpublish')
    .description('remove the rows that you and your jobs published at this node')
    .argument('<table>', 'table name')
    .option('-a, --all', "remove every member's rows; for the machine's owner")
    .addHelpText('after', examples('unpublish runs'))
    .action(async (table: string, options: { all?: true }) =>
      (await import('./publish.ts')).unpublishRows(context, table, options),
    )
  // A query that starts with a comment is not an option.
  const parseOptions = sql.parseOptions.bind(sql)
  sql.parseOptions = (args) => parseOptions(args.map((arg) => (/^--[^]*\n/.test(arg) ? ` ${arg}` : arg)))
  sql.hook('preSubcommand', (_, subcommand) => {
    const allowed = subcommand.name() === 'tables' ? ['format', 'csv', 'allowPartial'] : []
    const stray = sql.options.find(
      (option) => option.attributeName() in sql.opts() && !allowed.includes(option.attributeName()),
    )
    if (stray) sql.error(`${stray.long} does not apply to \`roost sql ${subcommand.name()}\``)
  })
}
