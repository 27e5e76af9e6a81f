import type { Command } from 'commander'
import type { CommandContext } from '../../overlay/contract/index.ts'

export const JOB = 'job id, id prefix or @last (append _7 for array element 7)'

export function collect(value: string, before: string[] = []): string[] {
  return [...before, value]
}

/** Parses a whole number. Returns `NaN` for invalid input, so that the command can report it with the option's name. */
export function wholeNumber(value: string): number {
  return /^\d{1,9}$/.test(value) ? Number(value) : NaN
}

export function anyWholeNumber(value: string): number {
  return value.startsWith('-') ? -wholeNumber(value.slice(1)) : wholeNumber(value)
}

export function examples(...commands: readonly string[]): string {
  return ['\nExamples:', ...commands].join('\n  roost ')
}

/** Returns a context for looking at jobs, which can do without their controllers. */
export async function forViewing(context: CommandContext, verb = 'showing'): Promise<CommandContext> {
  const { acceptingStale } = await import('../../lib/terminal/index.ts')
  const warning = `a job's controller cannot be reached; ${verb} what this machine has, which may be out of date`
  return acceptingStale(context, { plugin: 'aem', warning })
}

/** Returns a context that moves to another of the user's grids if the command's `JOB` argument names a job there. */
export function followingJob(program: Command, home: CommandContext): CommandContext {
  let current = home
  program.hook('preAction', async (_program, { registeredArguments: [first], processedArgs: [job] }) => {
    if (!first?.description.startsWith(JOB) || typeof job !== 'string' || !home.grids?.others().length) return
    current = await (await import('../client/index.ts')).gridOfJob(home, job)
  })
  return new Proxy(home, { get: (_home, key) => Reflect.get(current, key) })
}

/** Declares the flags that `jobQueryOf` reads, apart from `--all`. */
export function withJobFilters(command: Command): Command {
  return command
    .option(
      '--state <states>',
      'filter by comma-separated states: submitted, queued, held, matched, staging-in, running, suspended, staging-out, done, failed, cancelled, timeout or lost',
    )
    .option('--node <node>', 'filter by the machine that runs the job, given by name or id')
    .option('--parent <job>', 'select the jobs that this job has submitted')
    .option('--member <name>', "filter by the owner's name or id, or `me`")
    .option('--label <name=value>', 'filter by label (repeatable)', collect)
    .option('--since <time>', 'select jobs submitted since this time, for example 2h or 2026-11-22T08:00')
}

/** The options of the commands that print an array's output. GNU parallel has the same. */
export const TAG = ['--tag', "prefix each line of an array's output with its item and a tab"] as const
export const KEEP_ORDER = ['-k, --keep-order', "print an array's output in the order of its items"] as const
