import type { Command } from 'commander'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { KINDS } from '../../agent/index.ts'
import { declare } from '../declare.ts'
import { cancelAction, showActions, undrain } from './actions.ts'
import { enroll, leave, showStatus } from './enrollment.ts'
import { FANOUT_DEFAULT } from './fan-out.ts'
import { execCommand, runAction } from './run.ts'

export function registerEnrollment(fleet: Command, context: CommandContext): void {
  declare(fleet, 'enroll', "let the grid's admins manage this machine", '', '--allow reboot,restart-nfs --yes')
    .option(
      '--allow <names>',
      `allow only these named actions or kinds of change: ${KINDS.join(', ')}`,
      (names: string, earlier: string[] = []) => [...earlier, ...names.split(/[\s,]+/).filter(Boolean)],
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .action(enroll.bind(undefined, context))
  declare(fleet, 'leave', 'stop being managed; the machine stays in the grid', '').action(() => leave(context))
  withScope(
    declare(fleet, 'status', 'show what admins may do, and are doing, here; or list the fleet', '', '--all'),
  ).action(showStatus.bind(undefined, context))
}

export function registerActions(fleet: Command, context: CommandContext): void {
  const summary = 'run a command on many machines and group identical output'
  withRunOptions(declare(fleet, 'exec', summary, '-- uname -r', `--where 'Gpus > 0' -- 'nvidia-smi -L | wc -l'`), '10m')
    .argument('<command...>', 'a program and its arguments after --, or one shell command in quotes')
    .hook('preAction', requireSeparator)
    .action(execCommand.bind(undefined, context))
  const example = `restart-nfs --where 'Name == "files-1"'`
  withRunOptions(declare(fleet, 'run', 'run a named action on many machines', example), "the action's own")
    .argument('<action>', "an action of the machines' profiles, or reboot")
    .action(runAction.bind(undefined, context))
  withScope(declare(fleet, 'actions', 'list actions, or print the output of one', '', '--all', '3f9c01d27ab4 --all'))
    .argument('[handle]', 'the action to print')
    .action(showActions.bind(undefined, context))
  withScope(declare(fleet, 'cancel', 'cancel a queued or running action', '3f9c01d27ab4 --all'))
    .argument('<handle>', 'the action to cancel')
    .action(cancelAction.bind(undefined, context))
  declare(fleet, 'undrain', 'return machines to service after a rollout failed on them', `--where 'Name == "gpu4"'`)
    .requiredOption('-w, --where <expression>', 'select machines')
    .action(undrain.bind(undefined, context))
}

/** Without `--`, roost would take a flag such as `--timeout` for itself, and run a different command everywhere. */
function requireSeparator({ args, parent }: Command): void {
  const { rawArgs = [] } = (parent?.parent ?? {}) as { rawArgs?: string[] }
  if (args.length > 1 && rawArgs.at(-args.length - 1) !== '--')
    throw new RoostError('USAGE', 'put -- before a command that has arguments', {
      hint: 'for example, `roost fleet exec -- ls /tmp`',
    })
}

function withRunOptions(command: Command, timeout: string): Command {
  return command
    .option('-w, --where <expression>', 'select machines (default: all enrolled machines)')
    .option('--fanout <count>', `how many machines run it at once (default: ${FANOUT_DEFAULT})`)
    .option('--timeout <duration>', `the time limit on each machine (default: ${timeout})`)
    .option('--urgent', "go to the front of each machine's queue")
    .option('-d, --detach', 'queue it on all machines at once, print its handle and exit')
}

export function withScope(command: Command): Command {
  return command
    .option('-w, --where <expression>', 'select machines; for admins (default: this machine)')
    .option('-a, --all', 'select all enrolled machines; for admins')
}
