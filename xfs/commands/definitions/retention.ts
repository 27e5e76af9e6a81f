import { Option, type Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { ArchiveOptions } from '../archive-storage.ts'
import { volumeName } from '../grid-path.ts'
import type { LockCommandOptions } from '../lock.ts'
import type { PurgeOptions, UndeleteOptions } from '../undelete.ts'
import { PATH, wholeNumber } from './arguments.ts'

export function registerLocking(fs: Command, context: CommandContext): void {
  fs.command('lock')
    .description('run a local command while holding a grid-wide file lock')
    .argument('<path>', `file to lock (${PATH}); created if it does not exist`)
    .argument('<command...>', 'program and arguments, after --')
    .option('-s, --shared', 'take a shared lock instead of an exclusive one')
    .option('-w, --wait <duration>', 'fail if the lock is not acquired within this time; 0 to fail immediately')
    .action(async (path: string, command: string[], options: LockCommandOptions) =>
      (await import('../lock.ts')).lock(context, path, command, options),
    )
  fs.command('locks')
    .description('list the locks on a file')
    .argument('<path>', PATH)
    .action(async (path: string) => (await import('../lock.ts')).listLocks(context, path))
}

export function registerArchiving(fs: Command, context: CommandContext): void {
  fs.command('archive')
    .description('copy files and directories to tape or cold storage, and verify the copies')
    .argument('<paths...>', PATH)
    .option('--to <archive>', "NAME or MACHINE:NAME from a machine's configuration (default: this machine's only one)")
    .option('--free', "then free the files' space; they stay listed, but must be recalled before they can be read")
    .option('-d, --detach', 'start it and return')
    .action(async (paths: string[], options: ArchiveOptions) =>
      (await import('../archive-storage.ts')).archive(context, paths, options),
    )
  fs.command('recall')
    .description('bring archived files back to the grid')
    .argument('<paths...>', PATH)
    .option('-d, --detach', 'start it and return')
    .action(async (paths: string[], options: { detach?: true }) =>
      (await import('../archive-storage.ts')).recall(context, paths, options),
    )
}

export function registerRetention(fs: Command, context: CommandContext): void {
  fs.command('undelete')
    .description("bring back a removed or overwritten file, or a directory's latest deletion")
    .argument('<path>', PATH)
    .addOption(
      new Option('-l, --list', 'list the trash at and below the path instead').conflicts(['id', 'to', 'overwritten']),
    )
    .addOption(new Option('--id <id>', 'restore this entry of the list').argParser(wholeNumber).conflicts('since'))
    .option('--since <duration>', 'restore all that was deleted within this time, for example 2h')
    .option('--overwritten', 'in a directory, also restore the files that were overwritten')
    .option('--to <path>', 'restore a copy at this free path in the same volume')
    .action(async (path: string, options: UndeleteOptions) =>
      (await import('../undelete.ts')).undelete(context, path, options),
    )
  fs.command('purge')
    .description("delete a path's versions from the trash for good")
    .argument('<path>', PATH)
    .option('--id <id>', 'purge only this entry of `fs undelete --list`', wholeNumber)
    .addOption(new Option('-r, --recursive', 'also purge the entries below the path').conflicts('id'))
    .action(async (path: string, options: PurgeOptions) =>
      (await import('../undelete.ts')).purge(context, path, options),
    )
  fs.command('pin')
    .description('temporarily protect files and all their copies from changes and deletion')
    .argument('<paths...>', PATH)
    .requiredOption('--for <duration>', 'how long the pin lasts, for example 12h or 30d')
    .action(async (paths: string[], options: { for: string }) =>
      (await import('../retention.ts')).pin(context, paths, options),
    )
  fs.command('unpin')
    .description('remove your pins from files')
    .argument('<paths...>', PATH)
    .option('-a, --all', "remove all members' pins (file owner only)")
    .action(async (paths: string[], options: { all?: true }) =>
      (await import('../retention.ts')).unpin(context, paths, options),
    )
  fs.command('expire')
    .description('delete files automatically after a given time')
    .argument('<paths...>', PATH)
    .requiredOption('--in <duration>', 'time until deletion, for example 12h or 30d; `never` cancels it')
    .action(async (paths: string[], options: { in: string }) =>
      (await import('../retention.ts')).expire(context, paths, options),
    )
  fs.command('reserve')
    .description("reserve part of a volume's quota for your own writes")
    .argument('<directory>', `any directory that you can write to (${PATH})`)
    .argument('<size>', 'space to reserve, for example 50GiB')
    .requiredOption('--for <duration>', 'how long the reservation lasts, for example 12h or 30d')
    .action(async (path: string, size: string, options: { for: string }) =>
      (await import('../retention.ts')).reserve(context, path, size, options),
    )
  fs.command('unreserve')
    .description('release the unused part of your reservation')
    .argument('<volume>', 'volume name')
    .option('-a, --all', "release all members' reservations (volume owner only)")
    .action(async (volume: string, options: { all?: true }) =>
      (await import('../retention.ts')).unreserve(context, volumeName(volume), options),
    )
}
