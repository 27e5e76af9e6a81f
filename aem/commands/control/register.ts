import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { forViewing, examples, JOB, wholeNumber, anyWholeNumber, withJobFilters } from '../arguments.ts'
import type { ActionOptions } from './selection.ts'
import type { AttachOptions } from './attach.ts'
import type { UpdateRequest } from '../../client/index.ts'

/** Declares the commands that act on jobs. */
export function registerControl(program: Command, context: CommandContext): void {
  withSelection(program.command('cancel'))
    .description("cancel your jobs, or any member's if you are an admin")
    .addHelpText(
      'after',
      examples("cancel @last --reason 'wrong input'", 'cancel --all', 'cancel --state queued --since 1h'),
    )
    .option('--reason <text>', 'a reason to record in the job log')
    .option('--force', "declare the job's machines dead if they are down; if they are only cut off, jobs may run twice")
    .action(async (jobs: string[], options: ActionOptions) =>
      (await import('./cancel.ts')).cancel(await forViewing(context, 'using'), jobs, options),
    )
  withSelection(program.command('hold'))
    .description('prevent queued jobs from starting')
    .addHelpText('after', examples('job hold @last'))
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (jobs: string[], options: ActionOptions) => (await import('./hold.ts')).hold(context, jobs, options))
  withSelection(program.command('release'))
    .description('allow held jobs to start')
    .addHelpText('after', examples('job release @last'))
    .action(async (jobs: string[], options: ActionOptions) =>
      (await import('./hold.ts')).release(context, jobs, options),
    )
  program
    .command('suspend')
    .description('suspend running jobs; they keep their memory, and their time limits are paused')
    .addHelpText('after', examples('job suspend @last'))
    .argument('<jobs...>', JOB)
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (jobs: string[], options: { reason?: string }) =>
      (await import('./suspend.ts')).suspend(context, jobs, options),
    )
  program
    .command('resume')
    .description('resume suspended jobs')
    .addHelpText('after', examples('job resume @last'))
    .argument('<jobs...>', JOB)
    .action(async (jobs: string[]) => (await import('./suspend.ts')).resume(context, jobs))
  program
    .command('requeue')
    .description('stop running jobs and queue them again')
    .addHelpText('after', '\nThis uses no retry. On a silent machine, it waits for the lease to end.')
    .addHelpText('after', examples('job requeue @last'))
    .argument('<jobs...>', JOB)
    .action(async (jobs: string[]) => (await import('./hold.ts')).requeue(context, jobs))
  program
    .command('signal')
    .description('send a signal to a running job')
    .addHelpText('after', examples('job signal @last USR1 --unit 0'))
    .argument('<job>', JOB)
    .argument('<signal>', 'signal name or number, for example USR1, TERM or 10')
    .option('--unit <index>', 'signal only this unit (repeatable)', (value, before: number[] = []) => [
      ...before,
      wholeNumber(value),
    ])
    .action(async (job: string, name: string, options: { unit?: number[] }) =>
      (await import('./signal.ts')).signal(context, job, name, options),
    )
  program
    .command('event')
    .description('send a custom event to a job')
    .addHelpText('after', examples('job event @last reload settings.json'))
    .argument('<job>', JOB)
    .argument('<name>', 'event name')
    .argument('[data]', 'text to send with the event')
    .action(async (job: string, name: string, data?: string) =>
      (await import('./event.ts')).event(context, job, { name, data }),
    )
  program
    .command('resize')
    .description('add units to a running job or remove some')
    .addHelpText('after', examples('job resize @last +2'))
    .argument('<job>', JOB)
    .argument('<size>', 'the new number of units (4), or a change (+2, -1)')
    .action(async (job: string, size: string) => (await import('./resize.ts')).resize(context, job, size))
  program
    .command('checkpoint')
    .description('checkpoint running jobs without stopping them')
    .addHelpText('after', examples('job checkpoint @last'))
    .argument('<jobs...>', JOB)
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (jobs: string[], options: { reason?: string }) =>
      (await import('./checkpoint.ts')).checkpoint(context, jobs, options),
    )
  program
    .command('migrate')
    .description('checkpoint a job and resume it on other nodes')
    .addHelpText('after', examples('job migrate @last --to lab-3'))
    .argument('<job>', JOB)
    .option('--to <node>', 'prefer this node if it has capacity (name, id or id prefix)')
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (job: string, options: { to?: string; reason?: string }) =>
      (await import('./checkpoint.ts')).migrate(context, job, options),
    )
  program
    .command('restart')
    .description('restart a job from a checkpoint; a finished job is resubmitted as a new one')
    .addHelpText('after', examples('job restart @last --from 2'))
    .argument('<job>', JOB)
    .option('--from <checkpoint>', 'checkpoint number (default: the latest)', wholeNumber)
    .action(async (job: string, options: { from?: number }) =>
      (await import('./checkpoint.ts')).restart(context, job, options),
    )
  program
    .command('attach')
    .description('manage a local process as a job; it can then be monitored, suspended and cancelled')
    .addHelpText('after', examples('job attach 4711 --name render'))
    .argument('<pid>', 'process id', wholeNumber)
    .option('--name <name>', "job name (default: the program's name)")
    .option('-c, --cores <count>', 'cores to allocate to the process', wholeNumber)
    .action(async (pid: number, options: AttachOptions) => (await import('./attach.ts')).attach(context, pid, options))
  program
    .command('forgive')
    .description('show or clear the node blocklist; nodes are blocked after jobs fail on them')
    .addHelpText('after', examples('node forgive', 'node forgive lab-3'))
    .argument('[nodes...]', 'node names, ids or id prefixes; omit to print the blocklist')
    .action(async (nodes: string[]) => (await import('./forgive.ts')).forgive(context, nodes))
}

/** Declares `roost job update`. */
export function registerUpdate(job: Command, context: CommandContext): void {
  job
    .command('update')
    .description('change the time limit of a job, or the resources and priority of a queued one')
    .addHelpText('after', examples('job update @last --time 12h', 'job update @last --memory 32GiB --priority 10'))
    .argument('<job>', JOB)
    .option('--time <duration>', 'time limit from the start (12h), a difference (+30m), or "unlimited"')
    .option('--memory <size>', 'memory to allocate to each unit')
    .option('-c, --cores <count>', 'cores to allocate to each unit', wholeNumber)
    .option('-w, --where <expression>', "replace the job's condition on nodes")
    .option('--priority <number>', 'queue priority; higher runs first', anyWholeNumber)
    .option('--throttle <count>', 'the most array elements that run at once, or 0 for any number', wholeNumber)
    .action(async (name: string, options: UpdateRequest) =>
      (await import('./update.ts')).update(context, name, options),
    )
}

/** Lets a command take jobs by id, or by the filters of `ps`. */
function withSelection(command: Command): Command {
  return withJobFilters(command.argument('[jobs...]', JOB).option('-a, --all', 'select all your unfinished jobs'))
}
