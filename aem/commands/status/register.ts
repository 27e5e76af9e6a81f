import type { Command } from 'commander'
import type { CommandContext, ConsoleAction } from '../../../overlay/contract/index.ts'
import { withFlagAlias } from '../../../lib/terminal/index.ts'
import { examples, forViewing, JOB, wholeNumber, withJobFilters } from '../arguments.ts'
import type { EventsOptions } from './events.ts'
import type { ListOptions } from './list.ts'
import type { TopOptions } from './top.ts'
import type { UsageOptions } from './usage.ts'

/** Declares the commands that report on jobs and their resource usage. */
export function registerStatus(program: Command, context: CommandContext): void {
  const ps = withFlagAlias(program.command('ps'), '--user <id>', 'member')
    .description('list jobs')
    .addHelpText('after', examples('ps', 'ps --all --member me --since 2h'))
    .option('-a, --all', 'include finished jobs')
  withJobFilters(ps)
    .option('--grids <names>', 'cover several grids: `all`, or a comma-separated list of contexts')
    .option('-w, --watch', 'refresh until interrupted')
    .option('--every <duration>', 'watch at this interval (default: 2s)')
    .action(async (options: ListOptions) => {
      const { list, listGrids } = await import('./list.ts')
      await (options.grids === undefined
        ? list(await forViewing(context), options)
        : listGrids(context, options.grids, options))
    })
  program
    .command('show')
    .description("show a job's units, attempts and events")
    .addHelpText('after', examples('show @last'))
    .argument('<job>', JOB)
    .option('-w, --watch', 'refresh until the job ends')
    .action(async (job: string, options: { watch?: true }) =>
      (await import('./show.ts')).show(await forViewing(context), job, options),
    )
  program
    .command('why')
    .description('explain why a job is not running')
    .addHelpText('after', examples('why @last', 'why job.yaml --all'))
    .argument('<job|file>', `${JOB}; or a job file (a path containing \`.\` or \`/\`, or \`-\`)`)
    .option('-a, --all', 'list every node instead of grouping by reason')
    .action(async (subject: string, options: { all?: true }) =>
      (await import('./why.ts')).why(await forViewing(context), subject, options),
    )
  program
    .command('top')
    .description('show the current load of machines and units')
    .addHelpText('after', examples('top --every 5s'))
    .option('-w, --watch', 'refresh until interrupted (the default on a terminal)')
    .option('--every <duration>', 'watch at this interval (default: 2s)')
    .option('--once', 'print once and exit')
    .action(async (options: TopOptions) => (await import('./top.ts')).top(context, options))
  withFlagAlias(program.command('usage'), '--user <id>', 'member')
    .description('report the resources used by finished units')
    .addHelpText('after', examples('usage --by job --since 30d', 'usage --csv', 'usage --records xml'))
    .option('--by <what>', 'group by member, job, node, day or month (default: member)')
    .option('--member <name>', "filter by the owner's name or id, or `me`")
    .option('--job <job>', `filter by ${JOB}`)
    .option('--node <node>', 'filter by node name, id or id prefix')
    .option('--since <time>', 'count units that ended since this time, for example 30d or 2026-11-01')
    .option('--until <time>', 'count units that ended before this time')
    .option('--format <format>', 'table, csv or json (default: table)')
    .option('--csv', 'same as --format csv')
    .option('--records <format>', 'export the signed records as json (one per line), csv or xml (OGF Usage Record 2.0)')
    .action(async (options: UsageOptions) => (await import('./usage.ts')).usage(context, options))
  program
    .command('events')
    .description("print a job's events")
    .addHelpText('after', examples('job events -f @last'))
    .argument('<job>', JOB)
    .option('-f, --follow', 'stream events until the job ends')
    .option('--from <number>', 'the first event to print', wholeNumber, 1)
    .option('--name <names>', 'show only custom events with these names, for example half,done')
    .option('--exec <command>', 'run a shell command for each event, with ROOST_EVENT, ROOST_DATA and ROOST_UNIT set')
    .action(async (job: string, options: EventsOptions) =>
      (await import('./events.ts')).events(await forViewing(context), job, options),
    )
}

export const statusActions: Readonly<Record<string, ConsoleAction>> = {
  failures: async (context, request) => (await import('./web-failures.ts')).failuresForPage(context, request),
}
