import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { examples, wholeNumber } from '../arguments.ts'
import type { ReserveOptions } from './reserve.ts'

const RESERVATION = 'reservation id, id prefix, name or @last'

/** Declares the commands that manage reservations. */
export function registerReservations(program: Command, context: CommandContext): void {
  const reserve = program
    .command('reserve')
    .description('reserve nodes in advance')
    .addHelpText('after', examples('reserve create -n 4 --for 2h', 'reserve ls'))
  reserve
    .command('create')
    .description('reserve nodes; fails unless all of them are free for that period')
    .addHelpText('after', examples('reserve create -n 4 --from 1h --for 2h --name class'))
    .requiredOption('--for <duration>', 'length of the reservation, for example 2h')
    .option('--from <time>', 'start time, for example 2h (from now), 16:00 or YYYY-MM-DDThh:mm (default: now)')
    .option('-w, --where <expression>', 'use only nodes that match this expression')
    .option('--rank <expression>', 'prefer nodes for which this expression is highest')
    .option('-n, --nodes <count>', 'number of nodes (default: 1)', wholeNumber)
    .option('-c, --cores <count>', 'cores per node (default: 1)', wholeNumber)
    .option('--memory <size>', 'memory per node, for example 8GiB')
    .option('-G, --gpus <count>', 'GPUs per node, for example 2 or a100:2')
    .option('--gpu-memory <size>', 'memory on each GPU (default: the whole device)')
    .option('--gpu-model <model>', 'use only these GPU models, for example rtx_3090 or a100,h100')
    .option('--exclusive', 'reserve whole nodes, with all their cores and GPUs')
    .option('--spread <attribute>', 'spread nodes across values of this attribute if possible, for example Site')
    .option('--pack <attribute>', 'choose nodes with the same value of this attribute if possible')
    .option('--allow <names...>', 'the groups and members who may also run jobs in it')
    .option('--name <name>', 'reservation name')
    .action(async (options: ReserveOptions) => (await import('./reserve.ts')).createReservation(context, options))
  reserve
    .command('ls')
    .alias('list')
    .description("list all users' reservations")
    .addHelpText('after', examples('reserve ls --all'))
    .option('-a, --all', 'include reservations that have ended')
    .action(async (options: { all?: true }) => (await import('./reserve.ts')).listReservations(context, options))
  reserve
    .command('show')
    .description("show a reservation's nodes and history")
    .addHelpText('after', examples('reserve show class'))
    .argument('<reservation>', RESERVATION)
    .action(async (name: string) => (await import('./reserve.ts')).showReservation(context, name))
  reserve
    .command('modify')
    .description("change a reservation's period or number of nodes")
    .addHelpText('after', examples('reserve modify class --for 3h'))
    .argument('<reservation>', RESERVATION)
    .option('--from <time>', 'new start time')
    .option('--for <duration>', 'new length')
    .option('-n, --nodes <count>', 'new number of nodes', wholeNumber)
    .action(async (name: string, options: { from?: string; for?: string; nodes?: number }) =>
      (await import('./reserve.ts')).modifyReservation(context, name, options),
    )
  reserve
    .command('cancel')
    .aliases(['rm', 'remove'])
    .description('cancel reservations and the jobs running in them')
    .addHelpText('after', examples('reserve cancel class'))
    .argument('<reservations...>', RESERVATION)
    .option('--reason <text>', 'a reason to record in the job log')
    .action(async (names: string[], options: { reason?: string }) =>
      (await import('./reserve.ts')).cancelReservations(context, names, options),
    )
}
