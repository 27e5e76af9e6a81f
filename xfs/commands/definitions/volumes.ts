import { Option, type Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { ConflictOptions } from '../conflicts.ts'
import { volumeName } from '../grid-path.ts'
import type { ScheduleOptions } from '../snapshots.ts'
import type { MirrorOptions } from '../sync.ts'
import type { KeyOptions } from '../volume-keys.ts'
import type { RemovedOptions } from '../volume-removal.ts'
import type { NewVolumeOptions, PolicyOptions } from '../volumes.ts'
import { PATH, wholeNumber, withMirroring } from './arguments.ts'

export function registerVolumes(fs: Command, context: CommandContext): void {
  withTuning(fs.command('create'))
    .alias('mk')
    .description('create a volume, which only you can read until you share it')
    .argument('<volume>', 'volume name: 1 to 24 characters from a-z, 0-9 and "-"')
    .option('--copies <count>', 'copies of each file (default: 3; a smaller grid adds them as it grows)', wholeNumber)
    .option(
      '--quorum <count>',
      'copies required before a write succeeds (default: auto, a majority unless fewer machines are up)',
      quorumOf,
    )
    .option('--quota <size>', 'limit on the total size of the files, for example 100GiB')
    .option('--shared', 'let every member read it')
    .option('--encrypted', 'encrypt file contents, so that only users with the key can read them')
    .action(async (name: string, options: NewVolumeOptions) =>
      (await import('../volumes.ts')).makeVolume(context, volumeName(name), options),
    )
  withTuning(fs.command('policy'))
    .description("show or change a volume's policy; copies are adjusted in the background")
    .argument('<volume>', 'volume name')
    .option('--copies <count>', 'copies of each file', wholeNumber)
    .option('--quorum <count>', 'copies required before a write succeeds, or "auto"', quorumOf)
    .option('--quota <size>', 'limit on the total size of the files; 0 for no limit')
    .action(async (name: string, options: PolicyOptions) =>
      (await import('../volumes.ts')).policy(context, volumeName(name), options),
    )
  fs.command('key')
    .description('print, import or delete the key of an encrypted volume')
    .argument('<volume>', 'volume name')
    .option('--take', 'import the key from standard input')
    .option('--forget', 'delete the key from this machine')
    .action(async (name: string, options: KeyOptions) =>
      (await import('../volume-keys.ts')).key(context, volumeName(name), options),
    )
  fs.command('revoke')
    .description('revoke cached access to a volume, so that all nodes check permissions again')
    .argument('<volume>', 'volume name')
    .action(async (name: string) => (await import('../volumes.ts')).revoke(context, volumeName(name)))
  fs.command('rm-volume')
    .description('remove a volume; it can be restored for as long as its trash lasts')
    .argument('<volume>', 'volume name')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, options: { yes?: true }) =>
      (await import('../volume-removal.ts')).removeVolume(context, volumeName(name), options),
    )
  fs.command('restore-volume')
    .description('bring back a removed volume or bucket; without a name, list yours')
    .argument('[volume]', 'volume name')
    .option('--id <id>', 'which one, if several had the name (default: the latest)')
    .action(async (name: string | undefined, options: RemovedOptions) =>
      (await import('../volume-removal.ts')).restoreVolume(context, name && volumeName(name), options),
    )
  fs.command('purge-volume')
    .description('delete a removed volume for good')
    .argument('<volume>', 'volume name')
    .option('--id <id>', 'which one, if several had the name (default: all)')
    .action(async (name: string, options: RemovedOptions) =>
      (await import('../volume-removal.ts')).purgeVolume(context, volumeName(name), options),
    )
  fs.command('df')
    .description('show the space that files, snapshots, trash and garbage take, and what is free')
    .action(async () => (await import('../space.ts')).showSpace(context))
  fs.command('disks')
    .description("list the disks on which this machine stores volumes' data")
    .option('--replaced <directory>', 'give up the missing disk that was there, and use the one in its place')
    .action(async (options: { replaced?: string }) => (await import('../disks.ts')).showDisks(context, options))
  fs.command('health')
    .description('show the replication status of volumes, and list damaged files')
    .argument('[volume]', 'volume to show (default: all)')
    .option('--now', 'check now instead of showing a result that is up to a minute old')
    .action(async (volume: string | undefined, options: { now?: true }) =>
      (await import('../health.ts')).health(context, volume && volumeName(volume), options),
    )
  fs.command('repair')
    .description('create missing copies now and report the result')
    .argument('[volume]', 'volume to repair (default: all)')
    .action(async (volume?: string) =>
      (await import('../health.ts')).repair(context, volume && volumeName(volume), 'tend'),
    )
  fs.command('rebalance')
    .description("redistribute a volume's copies according to the nodes' free space and zones")
    .argument('<volume>', 'volume name')
    .action(async (volume: string) => (await import('../health.ts')).repair(context, volumeName(volume), 'rebalance'))
  fs.command('scrub')
    .description("verify a volume's data on every node, repair bad copies and list damaged files")
    .argument('<volume>', 'volume name')
    .action(async (volume: string) => (await import('../scrub.ts')).scrub(context, volumeName(volume)))
  fs.command('merge')
    .description("merge this machine's offline or set-aside changes now, using your key and credentials")
    .argument('<volume>', 'volume name')
    .action(async (volume: string) => (await import('../merge.ts')).merge(context, volumeName(volume)))
  fs.command('conflicts')
    .description('list, compare and resolve the conflicts that offline work has left')
    .argument(
      '[path]',
      "a volume or directory to list (default: all volumes), or a conflict's path to show both versions",
    )
    .option('--id <id>', 'choose this conflict of the list, unless one of its versions has changed since')
    .addOption(
      new Option('--keep <version>', 'resolve it, and move the version that is not kept to the trash').choices([
        'current',
        'other',
        'both',
      ]),
    )
    .action(async (path: string | undefined, options: ConflictOptions) =>
      (await import('../conflicts.ts')).conflicts(context, path, options),
    )
  const replica = fs.command('replica').description('add or remove copies of files on a specific node')
  for (const [word, action] of [
    ['add', 'add'],
    ['rm', 'remove'],
  ] as const)
    replica
      .command(word)
      .aliases(word === 'rm' ? ['remove'] : [])
      .description(word === 'add' ? 'store an extra copy of files on a node' : "remove a node's copy of files")
      .argument('<path>', PATH)
      .argument('<node>', 'node name, id or id prefix')
      .action(async (path: string, node: string) =>
        (await import('../replica.ts')).changeReplica(context, action, path, node),
      )
}

function withTuning(command: Command): Command {
  return command
    .option(
      '--consistency <kind>',
      'close-to-open (default), strict (writes are visible immediately) or sealed (files are immutable)',
    )
    .option('-w, --where <expression>', 'store the data only on matching machines, as in `roost find`; "" for all')
    .option('--trash <duration>', 'how long `undelete` can bring files back, or off (default for a new volume: 1d)')
    .option('--offline', 'let a machine without a quorum use its own copies, and merge its changes later')
    .option('--no-offline', 'always require a quorum (default for a new volume)')
    .option('--stripe <count>', 'number of stores to stripe each copy of a file across; 0 for all', wholeNumber)
    .option('--spare <count>', 'extra copies allowed on nodes where queued jobs need the file', wholeNumber)
}

export function registerSnapshots(fs: Command, context: CommandContext): void {
  const snap = fs.command('snap').description('manage read-only snapshots of a volume')
  snap
    .command('create')
    .alias('make')
    .description('create a snapshot, readable at VOLUME:/.snap/NAME')
    .argument('<volume>', 'volume name')
    .argument('<name>', 'snapshot name, for example monday or 2026-12-21')
    .action(async (volume: string, name: string) =>
      (await import('../snapshots.ts')).makeSnapshot(context, volumeName(volume), name),
    )
  snap
    .command('schedule')
    .description('show or change the schedule of automatic snapshots')
    .argument('<volume>', 'volume name')
    .option('--every <duration>', 'take a snapshot this often if files have changed, for example 1h; off to stop')
    .option('--keep <count>', 'keep this many automatic snapshots, and delete older ones', wholeNumber)
    .action(async (volume: string, options: ScheduleOptions) =>
      (await import('../snapshots.ts')).scheduleSnapshots(context, volumeName(volume), options),
    )
  snap
    .command('ls')
    .alias('list')
    .description('list the snapshots of a volume')
    .argument('<volume>', 'volume name')
    .action(async (volume: string) => (await import('../snapshots.ts')).listSnapshots(context, volumeName(volume)))
  withMirroring(snap.command('restore'))
    .description('bring files back from a snapshot, with their times, hard links, owners, attributes and ACLs')
    .argument('<volume>', 'volume name')
    .argument('<name>', 'snapshot name')
    .argument('[paths...]', 'paths in the volume to restore (default: everything)')
    .option('-a, --archive', 'restore permissions even if that opens existing entries to more members')
    .action(async (volume: string, name: string, paths: string[], options: MirrorOptions) =>
      (await import('../sync.ts')).restoreSnapshot(context, { volume: volumeName(volume), name, paths }, options),
    )
  snap
    .command('rm')
    .alias('remove')
    .description('delete a snapshot and any data that only it refers to')
    .argument('<volume>', 'volume name')
    .argument('<name>', 'snapshot name')
    .action(async (volume: string, name: string) =>
      (await import('../snapshots.ts')).removeSnapshot(context, volumeName(volume), name),
    )
}

function quorumOf(value: string): number | 'auto' {
  return value === 'auto' ? value : wholeNumber(value)
}
