import { Option, type Command } from 'commander'
import type { Action } from '../action.ts'
import { actions } from '../commands/index.ts'

const CONDITION_HELP = `
Limits apply to all jobs together, including yours. Flags that you omit keep their values.
To stay within --disk, the machine deletes caches, and moves finished jobs' results to others.

Names in --when:
  Hour, Minute   local time: 0 to 23, and 0 to 59
  Weekday        Mon to Sun, or 1 to 7
  Weekend        true on Saturday and Sunday
  OnBattery      true while the machine is unplugged
  Battery        charge from 0 to 100; 100 without a battery
  IdleMinutes    whole minutes since anyone used a desktop or terminal here
  OwnerCpuLoad   cores kept busy by programs outside roost, such as 0.5
  OwnerGpuLoad   GPUs kept busy by programs outside roost`

/** Declares `offer`, `pause`, `resume`, `jobs` and `evict` under `roost node`, and adds the offer's flags to `up` and `join`. */
export function addOfferCommands(
  node: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  node.parent?.commands.filter((command) => ['up', 'join', 'deploy'].includes(command.name())).forEach(withOfferFlags)
  withOfferFlags(node.command('offer'))
    .description('show or set what this machine lends, and when')
    .addOption(
      new Option('--when-for <whom>', 'whose jobs --when applies to (default: all)').choices(['all', 'others']),
    )
    .option(
      '--move-after <duration>',
      'move all jobs that have been suspended for this long (default: 2m, but only those that gain by it)',
    )
    .option('--resume-after <duration>', 'resume jobs once your load has been low for this long (default: 30s)')
    .option('--reset', 'remove all limits and the condition')
    .addHelpText('after', CONDITION_HELP)
    .addHelpText(
      'after',
      examples(
        'node offer --cores 2 --memory 4GiB --gpus 1 --disk 50GiB',
        "node offer --cores 50% --when '18:00-08:00 || Weekend'",
        "node offer --when '!OnBattery && OwnerCpuLoad < 0.5'",
        "node offer --when 'IdleMinutes >= 15' --when-for others",
      ),
    )
    .action(lazily(actions.offerNode))
  node
    .command('pause')
    .description('take this machine back: suspend its jobs now, and move them away if the pause lasts')
    .addHelpText('after', examples('node pause', 'node pause --for 2h', 'node pause --until 08:00'))
    .option('--for <duration>', 'how long to pause (default: until `roost node resume`)')
    .option('--until <time>', 'when to resume, in local time, such as 08:00 or 2030-01-07T08:00')
    .option('--move-after <duration>', 'when to move all jobs; 0 frees their memory now (default: as in the offer)')
    .action(lazily(actions.pauseNode))
  node
    .command('resume')
    .description('end a pause and lend this machine again')
    .addHelpText('after', examples('node resume'))
    .action(lazily(actions.resumeNode))
  node
    .command('jobs')
    .description('list what runs on this machine, whose it is and what it uses')
    .addHelpText('after', examples('node jobs'))
    .action(lazily(actions.listNodeJobs))
  node
    .command('evict')
    .description('make a job leave this machine; it restarts elsewhere without using a retry')
    .addHelpText('after', examples('node evict 7k2m9x', 'node evict 7k2m9x --for 1d'))
    .argument('<job>', 'job id or id prefix, from `roost node jobs`')
    .option('--for <duration>', 'how long to keep it away; 0 lets it return (default: 1h)')
    .action(lazily(actions.evictJob))
}

function withOfferFlags(command: Command): Command {
  return command
    .option('--cores <number>', 'lend at most this many cores, such as 4 or 50%, or `all`')
    .option('--memory <size>', 'lend at most this much memory, such as 4GiB or 50%, or `all`')
    .option('--gpus <number>', 'lend at most this many GPUs, or `all`')
    .option('--disk <size>', 'lend at most this much disk for sandboxes, caches and files, or `all`')
    .option(
      '--when <expression>',
      "run jobs only in these hours (18:00-08:00), while this is true ('!OnBattery'), or `always`",
    )
}
