import type { Command } from 'commander'
import type { CommandContext, CommandModule, ConsoleAction, PlainRoutes } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { AccessOptions } from './access.ts'
import type { CopyOptions, TransferOptions } from './copy.ts'
import { addExamples } from './examples.ts'
import { volumeName } from './grid-path.ts'
import type { LockCommandOptions } from './lock.ts'
import type { MountOptions } from './mount.ts'
import type { RightsOptions } from './owners.ts'
import type { EndOptions } from './read.ts'
import { registerS3 } from './s3/index.ts'
import type { FilterOption, MirrorOptions, SyncOptions } from './sync.ts'
import { requireUtf8Arguments } from './utf8-arguments.ts'
import type { KeyOptions } from './volume-keys.ts'
import type { NewVolumeOptions, PolicyOptions } from './volumes.ts'

export { createFileClient, type FileBytes } from './client-api.ts'

export async function loadConsoleActions(): Promise<Readonly<Record<string, ConsoleAction>>> {
  return (await import('./console-actions.ts')).consoleActions
}

export async function loadPlainRoutes(): Promise<PlainRoutes> {
  return (await import('./plain-routes.ts')).plainRoutes()
}

/** Declares the `roost fs` commands. Each implementation is loaded on first use. */
export const commands: CommandModule = {
  register(program, context) {
    const fs = program
      .command('fs')
      .description('store and manage files in volumes')
      .hook('preAction', requireUtf8Arguments)
    registerCopying(fs.commandsGroup('Copy files:'), context)
    registerMirroring(fs, context)
    registerReading(fs.commandsGroup('Read files:'), context)
    registerChanging(fs.commandsGroup('Change files and permissions:'), context)
    registerMounting(fs.commandsGroup('Mount volumes:'), context)
    registerVolumes(fs.commandsGroup('Manage volumes:'), context)
    registerSnapshots(fs, context)
    registerLocking(fs.commandsGroup('Locks and retention:'), context)
    registerRetention(fs, context)
    registerS3(fs.commandsGroup('Use volumes from other programs:'), context)
    addExamples(fs)
  },
}

const PATH = 'VOLUME:/PATH'

function registerMounting(fs: Command, context: CommandContext): void {
  fs.command('mount')
    .description('make a volume available as a local directory; without arguments, list the mounts')
    .argument('[volume]', `volume name, or ${PATH} for one of its directories`)
    .argument('[directory]', 'an empty local directory, which is created if it is missing')
    .option('-r, --read-only', 'refuse all changes')
    .option('--sync-close', 'save each file before `close` returns, also in directories that were just created')
    .option('--allow-other', "let this machine's other users in, and record local owners and groups")
    .option('--timeout <duration>', 'how long programs wait for an unreachable grid before they get an error', '30s')
    .option('-f, --foreground', 'stay in the foreground, and unmount on Ctrl-C')
    .action(async (volume: string | undefined, directory: string | undefined, options: MountOptions) =>
      (await import('./mount.ts')).mount(context, volume, directory, options),
    )
  fs.command('unmount')
    .alias('umount')
    .description('save all writes to a mounted volume, and unmount it')
    .argument('<directory>', 'the directory on which it is mounted')
    .option('--force', 'unmount even if it is in use or has writes that cannot be saved')
    .action(async (directory: string, options: { force?: true }) =>
      (await import('./mount.ts')).unmount(context, directory, options),
    )
}

function registerVolumes(fs: Command, context: CommandContext): void {
  withTuning(fs.command('mk'))
    .description('create a volume')
    .argument('<volume>', 'volume name: 1 to 24 characters from a-z, 0-9 and "-"')
    .option('--copies <count>', 'copies of each file (default: 3; a smaller grid adds them as it grows)', wholeNumber)
    .option('--quorum <count>', 'copies required before a write succeeds (default: a majority)', wholeNumber)
    .option('--quota <size>', 'limit on the total size of the files, for example 100GiB')
    .option('--encrypted', 'encrypt file contents, so that only users with the key can read them')
    .action(async (name: string, options: NewVolumeOptions) =>
      (await import('./volumes.ts')).makeVolume(context, volumeName(name), options),
    )
  withTuning(fs.command('policy'))
    .description("show or change a volume's policy; copies are adjusted in the background")
    .argument('<volume>', 'volume name')
    .option('--copies <count>', 'copies of each file', wholeNumber)
    .option('--quorum <count>', 'copies required before a write succeeds', wholeNumber)
    .option('--quota <size>', 'limit on the total size of the files; 0 for no limit')
    .action(async (name: string, options: PolicyOptions) =>
      (await import('./volumes.ts')).policy(context, volumeName(name), options),
    )
  fs.command('key')
    .description('print, import or delete the key of an encrypted volume')
    .argument('<volume>', 'volume name')
    .option('--take', 'import the key from standard input')
    .option('--forget', 'delete the key from this machine')
    .action(async (name: string, options: KeyOptions) =>
      (await import('./volume-keys.ts')).key(context, volumeName(name), options),
    )
  fs.command('revoke')
    .description('revoke cached access to a volume, so that all nodes check permissions again')
    .argument('<volume>', 'volume name')
    .action(async (name: string) => (await import('./volumes.ts')).revoke(context, volumeName(name)))
  fs.command('rm-volume')
    .description('delete a volume and all its files')
    .argument('<volume>', 'volume name')
    .option('--yes', 'do not ask for confirmation')
    .action(async (name: string, options: { yes?: true }) =>
      (await import('./volumes.ts')).removeVolume(context, volumeName(name), options),
    )
  fs.command('df')
    .description('show volume usage and the free space on each node')
    .action(async () => (await import('./list.ts')).showSpace(context))
  fs.command('health')
    .description('show the replication status of volumes')
    .argument('[volume]', 'volume to show (default: all)')
    .option('--now', 'check now instead of showing a result that is up to a minute old')
    .action(async (volume: string | undefined, options: { now?: true }) =>
      (await import('./health.ts')).health(context, volume && volumeName(volume), options),
    )
  fs.command('repair')
    .description('create missing copies now and report the result')
    .argument('[volume]', 'volume to repair (default: all)')
    .action(async (volume?: string) =>
      (await import('./health.ts')).repair(context, volume && volumeName(volume), 'tend'),
    )
  fs.command('rebalance')
    .description("redistribute a volume's copies according to the nodes' free space and zones")
    .argument('<volume>', 'volume name')
    .action(async (volume: string) => (await import('./health.ts')).repair(context, volumeName(volume), 'rebalance'))
  fs.command('scrub')
    .description("verify a volume's data on every node to detect disk corruption")
    .argument('<volume>', 'volume name')
    .action(async (volume: string) => (await import('./scrub.ts')).scrub(context, volumeName(volume)))
  const replica = fs.command('replica').description('add or remove copies of files on a specific node')
  for (const [word, action] of [
    ['add', 'add'],
    ['rm', 'remove'],
  ] as const)
    replica
      .command(word)
      .description(word === 'add' ? 'store an extra copy of files on a node' : "remove a node's copy of files")
      .argument('<path>', PATH)
      .argument('<node>', 'node name, id or id prefix')
      .action(async (path: string, node: string) =>
        (await import('./replica.ts')).changeReplica(context, action, path, node),
      )
}

function withTuning(command: Command): Command {
  return command
    .option(
      '--consistency <kind>',
      'close-to-open (default), strict (writes are visible immediately) or sealed (files are immutable)',
    )
    .option('--stripe <count>', 'number of stores to stripe each copy of a file across; 0 for all', wholeNumber)
    .option('--spare <count>', 'extra copies allowed on nodes where queued jobs need the file', wholeNumber)
}

function registerSnapshots(fs: Command, context: CommandContext): void {
  const snap = fs.command('snap').description('manage read-only snapshots of a volume')
  snap
    .command('make')
    .description('create a snapshot, readable at VOLUME:/.snap/NAME')
    .argument('<volume>', 'volume name')
    .argument('<name>', 'snapshot name, for example monday or 2026-12-21')
    .action(async (volume: string, name: string) =>
      (await import('./snapshots.ts')).makeSnapshot(context, volumeName(volume), name),
    )
  snap
    .command('ls')
    .description('list the snapshots of a volume')
    .argument('<volume>', 'volume name')
    .action(async (volume: string) => (await import('./snapshots.ts')).listSnapshots(context, volumeName(volume)))
  withMirroring(snap.command('restore'))
    .description('bring files back from a snapshot, with their times, hard links, owners, attributes and ACLs')
    .argument('<volume>', 'volume name')
    .argument('<name>', 'snapshot name')
    .argument('[paths...]', 'paths in the volume to restore (default: everything)')
    .action(async (volume: string, name: string, paths: string[], options: MirrorOptions) =>
      (await import('./sync.ts')).restoreSnapshot(context, { volume: volumeName(volume), name, paths }, options),
    )
  snap
    .command('rm')
    .description('delete a snapshot and any data that only it refers to')
    .argument('<volume>', 'volume name')
    .argument('<name>', 'snapshot name')
    .action(async (volume: string, name: string) =>
      (await import('./snapshots.ts')).removeSnapshot(context, volumeName(volume), name),
    )
}

function registerReading(fs: Command, context: CommandContext): void {
  fs.command('ls')
    .description('list a directory, or list all volumes if no path is given')
    .argument('[path]', PATH)
    .option('-l, --long', 'show mode, owner, size and modification time')
    .action(async (path: string | undefined, options: { long?: true }) =>
      (await import('./list.ts')).list(context, path, options),
    )
  fs.command('stat')
    .description('show the metadata of a file, directory or symbolic link')
    .argument('<path>', PATH)
    .action(async (path: string) => (await import('./list.ts')).show(context, path))
  fs.command('du')
    .description('show the total size of a directory tree')
    .argument('<path>', PATH)
    .action(async (path: string) => (await import('./list.ts')).usage(context, path))
  fs.command('find')
    .description('find files by size, name, time or attributes')
    .argument('<words...>', `directories to search (${PATH}; default: all volumes), followed by an expression`)
    .action(async (words: string[]) => (await import('./find.ts')).find(context, words.slice(0, -1), words.at(-1)!))
  fs.command('where')
    .description('show which nodes store a file')
    .argument('<path>', PATH)
    .option('--pfn', 'print the physical name of each copy of each chunk, for use with `roost fs cat`')
    .action(async (path: string, options: { pfn?: true }) => (await import('./list.ts')).where(context, path, options))
  fs.command('url')
    .description('create temporary HTTP URLs that let anyone who has them download files')
    .argument('<paths...>', PATH)
    .option('--for <duration>', 'how long the URLs are valid, at most 1 day', '1h')
    .action(async (paths: string[], options: { for: string }) =>
      (await import('./url.ts')).url(context, paths, options),
    )
  fs.command('cat')
    .description('print files')
    .argument('<paths...>', PATH)
    .action(async (paths: string[]) => (await import('./read.ts')).cat(context, paths))
  const end = (word: 'head' | 'tail', which: string): Command =>
    fs
      .command(word)
      .description(`print the ${which} lines of a file`)
      .argument('<path>', PATH)
      .option('-n, --lines <count>', 'number of lines to print', wholeNumber, 10)
      .option('-c, --bytes <count>', 'print this many bytes instead of lines', wholeNumber)
      .action(async (path: string, options: EndOptions) => (await import('./read.ts'))[word](context, path, options))
  end('head', 'first')
  end('tail', 'last').option('-f, --follow', 'keep printing appended data until interrupted')
}

function registerCopying(fs: Command, context: CommandContext): void {
  fs.command('put')
    .description('upload local files to a volume')
    .argument(
      '<files...>',
      'local files or directories ("-" for standard input), followed by the destination VOLUME:/PATH',
    )
    .option('-r, --recursive', 'copy directories recursively')
    .option('--force', 'let a file or link replace a directory that is not empty')
    .option('--append', 'append to the destination file, creating it if necessary')
    .option(
      '--at <offset>',
      'overwrite part of the destination file, starting at this byte offset (from 0)',
      wholeNumber,
    )
    .action(async (paths: string[], options: CopyOptions & { append?: true; at?: number }) => {
      const [sources, target] = splitDestination(paths)
      if (options.append) await (await import('./put-part.ts')).append(context, sources, target)
      else if (options.at === undefined) await (await import('./copy.ts')).put(context, sources, target, options)
      else await (await import('./put-part.ts')).overwrite(context, sources, { target, offset: options.at })
    })
  fs.command('get')
    .description('download files from a volume')
    .argument('<paths...>', 'one or more VOLUME:/PATH, followed by the local destination (default: current directory)')
    .option('-r, --recursive', 'copy directories recursively')
    .option('--force', 'replace existing files, and directories that are in the way of a file')
    .action(async (paths: string[], options: CopyOptions) =>
      (await import('./copy.ts')).get(context, ...splitDestination(paths, '.'), options),
    )
  fs.command('cp')
    .description('copy files within or between volumes, or have the daemon copy to or from a URL')
    .argument(
      '<paths...>',
      'sources, then the destination: VOLUME:/PATH, https://..., sftp://USER@HOST/PATH or file:///PATH',
    )
    .option('-a, --archive', 'like -r, and also keep owners, groups, attributes and ACLs in volumes')
    .option('-r, --recursive', 'copy directories recursively')
    .option('--force', 'let a file or link replace a directory that is not empty')
    .option('--async', 'print the transfer ids and return without waiting')
    .action(async (paths: string[], options: TransferOptions) =>
      (await import('./copy.ts')).copy(context, ...splitDestination(paths), options),
    )
  fs.command('transfers')
    .description("list the daemon's current and past transfers")
    .argument('[id]', 'show the details of this transfer')
    .option('--cancel', 'cancel the transfer and remove partially copied files')
    .action(async (id: string | undefined, options: { cancel?: true }) =>
      (await import('./transfers.ts')).transfers(context, id, options),
    )
}

function withMirroring(command: Command): Command {
  return command
    .option('--delete', 'delete files in the destination that the source does not have')
    .option('--force', 'let a file or link replace a directory that is not empty')
    .option('-n, --dry-run', 'list the changes without making them')
    .option('-v, --verbose', 'list each change')
}

function registerMirroring(fs: Command, context: CommandContext): void {
  const filters: FilterOption[] = []
  const collect = (name: FilterOption[0]) => (value: string) => filters.push([name, value])
  withMirroring(fs.command('sync'))
    .description('copy only what has changed to or from a volume, like rsync -aH')
    .argument('<source>', `local path or ${PATH}; with a trailing slash, the directory's contents`)
    .argument('<destination>', `local path or ${PATH}`)
    .option('-c, --checksum', 'compare contents instead of modification times')
    .option(
      '--exclude <pattern>',
      'neither copy nor delete files that match an rsync pattern; repeatable',
      collect('exclude'),
    )
    .option('--include <pattern>', 'exempt files from the excludes that follow; repeatable', collect('include'))
    .option('--exclude-from <file>', 'read exclude patterns from a file, one per line', collect('exclude-from'))
    .option('-a, --archive', 'accepted for compatibility with rsync; always on')
    .action(async (source: string, target: string, options: SyncOptions) =>
      (await import('./sync.ts')).sync(context, source, target, { ...options, filters: filters.splice(0) }),
    )
  fs.command('export')
    .description('write a volume or directory as a tar archive')
    .argument('<source>', `volume name or ${PATH}`)
    .argument('[file]', 'archive to write, compressed if it ends in .gz, .zst, .xz or .bz2 (default: standard output)')
    .option('--force', 'replace an existing archive')
    .action(async (source: string, file: string | undefined, options: { force?: true }) =>
      (await import('./archive/index.ts')).exportArchive(context, source, file, options),
    )
  fs.command('import')
    .description('unpack a tar archive into a volume, replacing files with the same names')
    .argument('<file>', 'archive to read, which may be compressed; "-" for standard input')
    .argument('<destination>', `volume name or ${PATH}`)
    .action(async (file: string, target: string) =>
      (await import('./archive/index.ts')).importArchive(context, file, target),
    )
}

function registerChanging(fs: Command, context: CommandContext): void {
  fs.command('mkdir')
    .description('create directories')
    .argument('<paths...>', PATH)
    .option('-p, --parents', 'create parent directories as needed, and accept existing directories')
    .action(async (paths: string[], options: { parents?: true }) =>
      (await import('./change.ts')).makeDirectories(context, paths, options),
    )
  fs.command('rm')
    .description('remove files')
    .argument('<paths...>', PATH)
    .option('-r, --recursive', 'remove directories and their contents')
    .option('-f, --force', 'ignore files that do not exist')
    .action(async (paths: string[], options: { recursive?: true; force?: true }) =>
      (await import('./change.ts')).remove(context, paths, options),
    )
  fs.command('rmdir')
    .description('remove empty directories')
    .argument('<paths...>', PATH)
    .action(async (paths: string[]) => (await import('./change.ts')).removeDirectories(context, paths))
  fs.command('mv')
    .description('move files and directories: atomically within a volume, otherwise by copying')
    .argument('<paths...>', 'sources, then the destination, in the same forms as for cp')
    .option('--force', 'when copying, let a file or link replace a directory that is not empty')
    .option('--async', 'print the transfer ids and return without waiting')
    .action(async (paths: string[], options: TransferOptions) =>
      (await import('./copy.ts')).move(context, ...splitDestination(paths), options),
    )
  fs.command('ln')
    .description('create a hard or symbolic link')
    .argument('<target>', 'existing file to link to; with -s, any path')
    .argument('<path>', PATH)
    .option('-s, --symbolic', 'create a symbolic link')
    .action(async (target: string, path: string, options: { symbolic?: true }) =>
      (await import('./change.ts')).link(context, target, path, options),
    )
  fs.command('touch')
    .description('create empty files or update modification times')
    .argument('<paths...>', PATH)
    .action(async (paths: string[]) => (await import('./change.ts')).touch(context, paths))
  fs.command('chmod')
    .description('change file permissions')
    .argument('<mode>', 'octal mode such as 640, or symbolic mode such as g+w')
    .argument('<paths...>', PATH)
    .option('-R, --recursive', 'change directories recursively')
    .action(async (mode: string, paths: string[], options: RightsOptions) =>
      (await import('./owners.ts')).changeMode(context, mode, paths, options),
    )
  fs.command('chown')
    .description('change the owner of files (volume owner only)')
    .argument('<member>', 'name or id of the new owner')
    .argument('<paths...>', PATH)
    .option('-R, --recursive', 'change directories recursively')
    .action(async (owner: string, paths: string[], options: RightsOptions) =>
      (await import('./owners.ts')).changeOwner(context, owner, paths, options),
    )
  fs.command('chgrp')
    .description('change the group of files')
    .argument('<group>', 'a group of the volume that you belong to, or "" for no group')
    .argument('<paths...>', PATH)
    .option('-R, --recursive', 'change directories recursively')
    .action(async (name: string, paths: string[], options: RightsOptions) =>
      (await import('./owners.ts')).changeGroup(context, name, paths, options),
    )
  fs.command('group')
    .description("list a volume's groups or their members; the volume owner can also change them")
    .argument('<volume>', 'volume name')
    .argument('[words...]', 'group name, followed by members to add (NAME) or remove (-NAME)')
    .allowUnknownOption()
    .action(async (volume: string, words: string[]) =>
      (await import('./owners.ts')).group(context, volumeName(volume), words),
    )
  fs.command('acl')
    .description('show or change access control lists, using getfacl and setfacl syntax')
    .argument('<path>', PATH)
    .argument('[entries...]', 'entries to set (user:NAME:rw, default:user:NAME:rwx, mask::r) or remove (-user:NAME)')
    .option('--remove-all', 'remove all entries for individual members')
    .option('--remove-default', "remove a directory's default ACL")
    .allowUnknownOption()
    .action(async (path: string, entries: string[], options: AccessOptions) =>
      (await import('./access.ts')).access(context, path, entries, options),
    )
  fs.command('attr')
    .description('show, set or remove file attributes')
    .argument('<path>', PATH)
    .argument('[changes...]', 'NAME=VALUE to set an attribute, -NAME to remove one')
    .allowUnknownOption()
    .action(async (path: string, changes: string[]) =>
      (await import('./attributes.ts')).attributes(context, path, changes),
    )
}

function registerLocking(fs: Command, context: CommandContext): void {
  fs.command('lock')
    .description('run a local command while holding a grid-wide file lock')
    .argument('<path>', `file to lock (${PATH}); created if it does not exist`)
    .argument('<command...>', 'program and arguments, after --')
    .option('-s, --shared', 'take a shared lock instead of an exclusive one')
    .option(
      '-w, --wait <seconds>',
      'fail if the lock is not acquired within this time; 0 to fail immediately',
      wholeNumber,
    )
    .action(async (path: string, command: string[], options: LockCommandOptions) =>
      (await import('./lock.ts')).lock(context, path, command, options),
    )
  fs.command('locks')
    .description('list the locks on a file')
    .argument('<path>', PATH)
    .action(async (path: string) => (await import('./lock.ts')).listLocks(context, path))
}

function registerRetention(fs: Command, context: CommandContext): void {
  fs.command('pin')
    .description('temporarily protect files and all their copies from changes and deletion')
    .argument('<paths...>', PATH)
    .requiredOption('--for <duration>', 'how long the pin lasts, for example 12h or 30d')
    .action(async (paths: string[], options: { for: string }) =>
      (await import('./retention.ts')).pin(context, paths, options),
    )
  fs.command('unpin')
    .description('remove your pins from files')
    .argument('<paths...>', PATH)
    .option('--all', "remove all members' pins (file owner only)")
    .action(async (paths: string[], options: { all?: true }) =>
      (await import('./retention.ts')).unpin(context, paths, options),
    )
  fs.command('expire')
    .description('delete files automatically after a given time')
    .argument('<paths...>', PATH)
    .requiredOption('--in <duration>', 'time until deletion, for example 12h or 30d; `never` cancels it')
    .action(async (paths: string[], options: { in: string }) =>
      (await import('./retention.ts')).expire(context, paths, options),
    )
  fs.command('reserve')
    .description("reserve part of a volume's quota for your own writes")
    .argument('<directory>', `any directory that you can write to (${PATH})`)
    .argument('<size>', 'space to reserve, for example 50GiB')
    .requiredOption('--for <duration>', 'how long the reservation lasts, for example 12h or 30d')
    .action(async (path: string, size: string, options: { for: string }) =>
      (await import('./retention.ts')).reserve(context, path, size, options),
    )
  fs.command('unreserve')
    .description('release the unused part of your reservation')
    .argument('<volume>', 'volume name')
    .option('--all', "release all members' reservations (volume owner only)")
    .action(async (volume: string, options: { all?: true }) =>
      (await import('./retention.ts')).unreserve(context, volumeName(volume), options),
    )
}

/** Splits arguments into the sources and the destination, which comes last. */
function splitDestination(paths: readonly string[], otherwise?: string): [sources: readonly string[], target: string] {
  if (paths.length === 1 && otherwise !== undefined) return [paths, otherwise]
  if (paths.length > 1) return [paths.slice(0, -1), paths.at(-1)!]
  throw new RoostError('USAGE', 'missing destination')
}

/**
 * Parses a non-negative integer. Returns `NaN` for invalid input, so that the command can name the option in its error.
 */
function wholeNumber(value: string): number {
  return /^\d{1,15}$/.test(value) ? Number(value) : NaN
}
