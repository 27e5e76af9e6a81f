import type { Command } from 'commander'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { declare } from '../declare.ts'
import { createGroup, resume, skip, stop } from './control.ts'
import { startRollout } from './start.ts'
import { listRollouts, showRollout } from './status.ts'

const ID = ['[id]', 'the number of the rollout (default: the latest)'] as const
const OUTAGE = ['--allow-outage', 'proceed even if a replica group cannot spare a machine'] as const
const DETACH = ['-d, --detach', 'do not wait for the end'] as const

export function registerRollouts(fleet: Command, context: CommandContext): void {
  const examples = [`--where 'Gpus > 0' --batch 10% --min-available 8`, '--action reboot --check gpu-ok', 'status']
  const rollout = declare(fleet, 'rollout', 'deploy the latest profiles, a few machines at a time', ...examples)
    .option('-w, --where <expression>', 'select machines (default: all enrolled machines)')
    .option('--batch <count>', 'how many machines to take at once, as a number or a percentage (default: 1)')
    .option('--min-available <count>', 'how many of the selected machines must stay in service (default: 0)')
    .option('--action <name>', 'run a named action, or reboot, instead of deploying profiles')
    .option('--check <name>', 'a named action that must succeed before a machine returns to service')
    .option('--no-drain', 'change machines while their jobs run')
    .option(...OUTAGE)
    .option('--dry-run', 'list the machines, and change nothing')
    .option(...DETACH)
    .hook('preSubcommand', passOptions)
    .action(startRollout.bind(undefined, context))
  // A parent takes its flags first, but after `status`, -w means --watch.
  const parseOptions = rollout.parseOptions.bind(rollout)
  rollout.parseOptions = (args) =>
    parseOptions(fleet.args[1] === 'status' ? args.map((arg) => (arg === '-w' ? '--watch' : arg)) : args)
  declare(rollout, 'status', 'show the progress of a rollout, and what it is waiting for', '', '3 --watch')
    .argument(...ID)
    .option('-w, --watch', 'follow it to the end')
    .action(showRollout.bind(undefined, context))
  declare(rollout, 'ls', 'list the rollouts', '')
    .alias('list')
    .action(() => listRollouts(context))
  declare(rollout, 'pause', 'change no more machines until the rollout is resumed', '')
    .argument(...ID)
    .action((id?: string) => stop(context, id, 'pause'))
  declare(rollout, 'resume', 'continue a paused or failed rollout, and retry the machines that failed', '')
    .argument(...ID)
    .option(...OUTAGE)
    .option(...DETACH)
    .action(resume.bind(undefined, context))
  declare(rollout, 'cancel', 'end a rollout; machines that it has changed stay changed', '')
    .argument(...ID)
    .action((id?: string) => stop(context, id, 'cancel'))
  declare(rollout, 'skip', 'leave out machines that are dead, busy or failing', 'gpu4')
    .argument('<node...>', 'the names or ids of the machines')
    .option('--id <id>', ID[1])
    .action(skip.bind(undefined, context))
  declare(fleet, 'init', 'create the store for profiles and rollouts, which is normally automatic', '--force')
    .option('--force', 'create an empty one even if machines that are down may have it')
    .action(createGroup.bind(undefined, context))
}

/** Commander gives a parent its options wherever they appear. Passes them on, and rejects those that do not apply. */
function passOptions(parent: Command, child: Command): void {
  for (const option of parent.options) {
    const key = option.attributeName()
    if (parent.getOptionValueSource(key) !== 'cli') continue
    if (!child.options.some(({ long }) => long === option.long))
      throw new RoostError('USAGE', `${option.long} does not apply to \`roost fleet rollout ${child.name()}\``, {
        hint: 'to change the options of a rollout, cancel it and start another',
      })
    child.setOptionValue(key, parent.getOptionValue(key))
  }
}
