import type { Command } from 'commander'
import type { CommandContext, CommandModule } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { AccessOptions } from './access.ts'
import type { CopyOptions, TransferOptions } from './copy.ts'
import { volumeName } from './grid-path.ts'
import type { LockCommandOptions } from './lock.ts'
import type { RightsOptions } from './owners.ts'
import type { EndOptions } from './read.ts'
import { requireUtf8Arguments } from './utf8-arguments.ts'
import type { KeyOptions } from './volume-keys.ts'
import type { NewVolumeOptions, PolicyOptions } from './volumes.ts'

export { forPrograms, type FileBytes } from './for-programs.ts'

/** Words, arguments and options. What a command does is loaded when it is used. */
export const commands: CommandModule = {
  register(program, context) {
    const fs = program.command('fs').description('keep files on the grid').hook('preAction', requireUtf8Arguments)
    registerVolumes(fs, context)
    registerSnapshots(fs, context)
    registerReading(fs, context)
    registerCopying(fs, context)
    registerChanging(fs, context)
    registerLocking(fs, context)
    registerRetention(fs, context)
  },
}

const PATH = 'VOLUME:/PATH'

function registerVolumes(fs: Command, context: CommandContext): void {
  withTuning(fs.command('mk'))
    .description('make a volume')
    .argument('<volume>', '1 to 24 of a-z, 0-9 and "-"')
    .option('--copies <count>', 'stores that are to keep each file; 3 without it, or as many as there are', wholeNumber)
    .option('--quorum <count>', 'stores that have a file before it counts; more than half without it', wholeNumber)
    .option('--quota <size>', 'what all its files may have together: 100GiB')
    .option('--encrypted', 'those who keep its files cannot read them: only who has its key can')
    .action(async (name: string, options: NewVolumeOptions) =>
      (await import('./volumes.ts')).makeVolume(context, volumeName(name), options),
    )
  withTuning(fs.command('policy'))
    .description('show what a volume promises, or change it: copies are made, or go, after that')
    .argument('<volume>')
    .option('--copies <count>', 'stores that are to keep each file', wholeNumber)
    .option('--quorum <count>', 'stores that have a file before it counts', wholeNumber)
    .option('--quota <size>', 'what all its files may have together; 0 for no bound')
    .action(async (name: string, options: PolicyOptions) =>
      (await import('./volumes.ts')).policy(context, volumeName(name), options),
    )
  fs.command('key')
    .description('print the key to an encrypted volume, for others who are to read it, or take one')
    .argument('<volume>')
    .option('--take', 'takes the key that stands on the standard input')
    .option('--forget', 'forgets it')
    .action(async (name: string, options: KeyOptions) =>
      (await import('./volume-keys.ts')).key(context, volumeName(name), options),
    )
  fs.command('revoke')
    .description('after rights were taken away: have all nodes ask anew whether they may use a volume')
    .argument('<volume>')
    .action(async (name: string) => (await import('./volumes.ts')).revoke(context, volumeName(name)))
  fs.command('rm-volume')
    .description('remove a volume with all that is in it')
    .argument('<volume>')
    .option('--yes', 'without being asked')
    .action(async (name: string, options: { yes?: true }) =>
      (await import('./volumes.ts')).removeVolume(context, volumeName(name), options),
    )
  fs.command('df')
    .description('show volumes with what is in them, and the room that nodes have')
    .action(async () => (await import('./list.ts')).room(context))
  fs.command('health')
    .description('show how many copies everything has')
    .argument('[volume]', 'this one alone')
    .option('--now', 'looks anew, and not up to a minute ago')
    .action(async (volume: string | undefined, options: { now?: true }) =>
      (await import('./health.ts')).health(context, volume && volumeName(volume), options),
    )
  fs.command('repair')
    .description('make copies that are missing now, and say how it went')
    .argument('[volume]', 'this one alone')
    .action(async (volume?: string) =>
      (await import('./health.ts')).repair(context, volume && volumeName(volume), 'tend'),
    )
  fs.command('rebalance')
    .description('spread the copies of a volume anew, by the room and the zones that nodes have now')
    .argument('<volume>')
    .action(async (volume: string) => (await import('./health.ts')).repair(context, volumeName(volume), 'rebalance'))
  fs.command('scrub')
    .description('have all nodes read what they keep of a volume, to find what their disks have changed')
    .argument('<volume>')
    .action(async (volume: string) => (await import('./scrub.ts')).scrub(context, volumeName(volume)))
  const replica = fs.command('replica').description('say that a node is to keep files too, or no longer')
  for (const [word, action] of [
    ['add', 'add'],
    ['rm', 'remove'],
  ] as const)
    replica
      .command(word)
      .description(word === 'add' ? 'have a node keep files too' : 'have a node keep files no longer')
      .argument('<path>', PATH)
      .argument('<node>', 'an id, the beginning of one, or a name')
      .action(async (path: string, node: string) =>
        (await import('./replica.ts')).changeReplica(context, action, path, node),
      )
}

function withTuning(command: Command): Command {
  return command
    .option('--consistency <kind>', 'close-to-open; strict: each write is seen at once; sealed: files never change')
    .option('--stripe <count>', 'stores over which one copy of a file is spread; 0 for all', wholeNumber)
    .option('--spare <count>', 'more copies that a file may get at nodes where jobs wait for it', wholeNumber)
}

function registerSnapshots(fs: Command, context: CommandContext): void {
  const snap = fs.command('snap').description('keep all that is in a volume as it is now, to be read later')
  snap
    .command('make')
    .description('make a snapshot: what was there is read below VOLUME:/.snap/NAME')
    .argument('<volume>')
    .argument('<name>', 'such as monday, or 2026-12-21')
    .action(async (volume: string, name: string) =>
      (await import('./snapshots.ts')).makeSnapshot(context, volumeName(volume), name),
    )
  snap
    .command('ls')
    .description('list the snapshots of a volume')
    .argument('<volume>')
    .action(async (volume: string) => (await import('./snapshots.ts')).listSnapshots(context, volumeName(volume)))
  snap
    .command('rm')
    .description('remove a snapshot, with what only it has')
    .argument('<volume>')
    .argument('<name>')
    .action(async (volume: string, name: string) =>
      (await import('./snapshots.ts')).removeSnapshot(context, volumeName(volume), name),
    )
}

function registerReading(fs: Command, context: CommandContext): void {
  fs.command('ls')
    .description('list a directory; without one, volumes')
    .argument('[path]', PATH)
    .option('-l, --long', 'with mode, owner, size and time')
    .action(async (path: string | undefined, options: { long?: true }) =>
      (await import('./list.ts')).list(context, path, options),
    )
  fs.command('stat')
    .description('show all that is known of a file, a directory or a symbolic link')
    .argument('<path>', PATH)
    .action(async (path: string) => (await import('./list.ts')).show(context, path))
  fs.command('du')
    .description('sum up what is in a directory and below it')
    .argument('<path>', PATH)
    .action(async (path: string) => (await import('./list.ts')).usage(context, path))
  fs.command('find')
    .description('find files by what they are: size, name, times, attributes')
    .argument(
      '<words...>',
      `directories (${PATH}; all volumes without any), then what is wanted: 'size > 1GiB && run == 7'`,
    )
    .action(async (words: string[]) => (await import('./find.ts')).find(context, words.slice(0, -1), words.at(-1)!))
  fs.command('where')
    .description('show which nodes have the bytes of a file')
    .argument('<path>', PATH)
    .option('--pfn', 'the physical name of each copy of each piece, which `roost fs cat` takes')
    .action(async (path: string, options: { pfn?: true }) => (await import('./list.ts')).where(context, path, options))
  fs.command('url')
    .description('print addresses at which whoever has them reads files by HTTP, for a time')
    .argument('<paths...>', PATH)
    .option('--for <duration>', 'up to a day', '1h')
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
      .option('-n, --lines <count>', 'so many', wholeNumber, 10)
      .option('-c, --bytes <count>', 'so many bytes instead', wholeNumber)
      .action(async (path: string, options: EndOptions) => (await import('./read.ts'))[word](context, path, options))
  end('head', 'first')
  end('tail', 'last').option('-f, --follow', 'and what is written behind them, until ctrl-c')
}

function registerCopying(fs: Command, context: CommandContext): void {
  fs.command('put')
    .description('copy files from this machine to the grid')
    .argument(
      '<files...>',
      'files and directories of this machine, "-" for what is piped in, and where they go: VOLUME:/PATH',
    )
    .option('-r, --recursive', 'directories too, with all that is in them')
    .option('--force', 'let a file or link replace a directory that is not empty')
    .option('--append', 'at the end of a file that is there, or of a new one')
    .option('--at <offset>', 'over what a file has there, from this byte on, counted from 0', wholeNumber)
    .action(async (paths: string[], options: CopyOptions & { append?: true; at?: number }) => {
      const [sources, target] = lastApart(paths)
      if (options.append) await (await import('./put-part.ts')).append(context, sources, target)
      else if (options.at === undefined) await (await import('./copy.ts')).put(context, sources, target, options)
      else await (await import('./put-part.ts')).overwrite(context, sources, { target, offset: options.at })
    })
  fs.command('get')
    .description('copy files from the grid to this machine')
    .argument('<paths...>', 'VOLUME:/PATH, and where they go on this machine; here without that')
    .option('-r, --recursive', 'directories too, with all that is in them')
    .option('--force', 'replace existing files, and directories that are in the way of a file')
    .action(async (paths: string[], options: CopyOptions) =>
      (await import('./copy.ts')).get(context, ...lastApart(paths, '.'), options),
    )
  fs.command('cp')
    .description('copy files on the grid, and between it and other places, which the daemon does')
    .argument('<paths...>', 'VOLUME:/PATH, https://..., sftp://USER@HOST/PATH or file:///PATH, and where they go')
    .option('-r, --recursive', 'directories too, with all that is in them')
    .option('--force', 'let a file or link replace a directory that is not empty')
    .option('--async', 'give the ids of transfers, and do not wait for them')
    .action(async (paths: string[], options: TransferOptions) =>
      (await import('./copy.ts')).copy(context, ...lastApart(paths), options),
    )
  fs.command('transfers')
    .description('show what the daemon copies and has copied')
    .argument('[id]', 'this one alone, with all that is known of it')
    .option('--cancel', 'end it; nothing is left of it that is not whole')
    .action(async (id: string | undefined, options: { cancel?: true }) =>
      (await import('./transfers.ts')).transfers(context, id, options),
    )
}

function registerChanging(fs: Command, context: CommandContext): void {
  fs.command('mkdir')
    .description('make directories')
    .argument('<paths...>', PATH)
    .option('-p, --parents', 'those above them too, and none is an error that is there')
    .action(async (paths: string[], options: { parents?: true }) =>
      (await import('./change.ts')).makeDirectories(context, paths, options),
    )
  fs.command('rm')
    .description('remove files')
    .argument('<paths...>', PATH)
    .option('-r, --recursive', 'directories too, with all that is in them')
    .option('-f, --force', 'what is not there is no error')
    .action(async (paths: string[], options: { recursive?: true; force?: true }) =>
      (await import('./change.ts')).remove(context, paths, options),
    )
  fs.command('rmdir')
    .description('remove empty directories')
    .argument('<paths...>', PATH)
    .action(async (paths: string[]) => (await import('./change.ts')).removeDirectories(context, paths))
  fs.command('mv')
    .description('move files and directories: within a volume at once, else as cp copies them')
    .argument('<paths...>', 'as those of cp, and where they go')
    .option('--force', 'when copying, let a file or link replace a directory that is not empty')
    .option('--async', 'give the ids of transfers, and do not wait for them')
    .action(async (paths: string[], options: TransferOptions) =>
      (await import('./copy.ts')).move(context, ...lastApart(paths), options),
    )
  fs.command('ln')
    .description('give a file another name')
    .argument('<target>', 'a file; with -s any text that leads somewhere')
    .argument('<path>', PATH)
    .option('-s, --symbolic', 'a symbolic link')
    .action(async (target: string, path: string, options: { symbolic?: true }) =>
      (await import('./change.ts')).link(context, target, path, options),
    )
  fs.command('touch')
    .description('make empty files, or say that files were changed just now')
    .argument('<paths...>', PATH)
    .action(async (paths: string[]) => (await import('./change.ts')).touch(context, paths))
  fs.command('chmod')
    .description('say who may read and write')
    .argument('<mode>', '640 lets its owner write, its group read, and others nothing; g+w lets its group write too')
    .argument('<paths...>', PATH)
    .option('-R, --recursive', 'all that is below directories too')
    .action(async (mode: string, paths: string[], options: RightsOptions) =>
      (await import('./owners.ts')).changeMode(context, mode, paths, options),
    )
  fs.command('chown')
    .description('give files to another member; only who made the volume may')
    .argument('<member>', 'the id of a member')
    .argument('<paths...>', PATH)
    .option('-R, --recursive', 'all that is below directories too')
    .action(async (owner: string, paths: string[], options: RightsOptions) =>
      (await import('./owners.ts')).changeOwner(context, owner, paths, options),
    )
  fs.command('chgrp')
    .description('give files to a group, which may then do what the middle digit of their mode says')
    .argument('<group>', 'one of the volume that you are in; "" for none')
    .argument('<paths...>', PATH)
    .option('-R, --recursive', 'all that is below directories too')
    .action(async (name: string, paths: string[], options: RightsOptions) =>
      (await import('./owners.ts')).changeGroup(context, name, paths, options),
    )
  fs.command('group')
    .description('list the groups of a volume, show who is in one, or change that; only who made the volume may')
    .argument('<volume>')
    .argument('[words...]', 'the name of a group, then ids of members who come into it, and -ID of those who leave')
    .allowUnknownOption()
    .action(async (volume: string, words: string[]) =>
      (await import('./owners.ts')).group(context, volumeName(volume), words),
    )
  fs.command('acl')
    .description('show what single members may do with files, or change it: in the words of getfacl and setfacl')
    .argument('<path>', PATH)
    .argument('[entries...]', 'such as user:ID:rw, default:user:ID:rwx, mask::r, or -user:ID to take one away')
    .option('--remove-all', 'nobody is named any more')
    .option('--remove-default', 'what is new in a directory begins with nothing of it')
    .allowUnknownOption()
    .action(async (path: string, entries: string[], options: AccessOptions) =>
      (await import('./access.ts')).access(context, path, entries, options),
    )
  fs.command('attr')
    .description('show the attributes of files, set some (name=value) or take some away (-name)')
    .argument('<path>', PATH)
    .argument('[changes...]', 'such as run=7 -draft')
    .allowUnknownOption()
    .action(async (path: string, changes: string[]) =>
      (await import('./attributes.ts')).attributes(context, path, changes),
    )
}

function registerLocking(fs: Command, context: CommandContext): void {
  fs.command('lock')
    .description('run a command of this machine while nobody else on the grid has a lock')
    .argument('<path>', `${PATH}, of any file; one that is not there is made`)
    .argument('<command...>', 'a program and its arguments, behind --')
    .option('-s, --shared', 'others may have such a lock too')
    .option('-w, --wait <seconds>', 'gives up after so long; 0 does not wait', wholeNumber)
    .action(async (path: string, command: string[], options: LockCommandOptions) =>
      (await import('./lock.ts')).lock(context, path, command, options),
    )
  fs.command('locks')
    .description('show who has locked a file, or parts of it')
    .argument('<path>', PATH)
    .action(async (path: string) => (await import('./lock.ts')).listLocks(context, path))
}

function registerRetention(fs: Command, context: CommandContext): void {
  fs.command('pin')
    .description('have files stay as they are, with all their copies, for a time')
    .argument('<paths...>', PATH)
    .requiredOption('--for <duration>', 'such as 12h or 30d')
    .action(async (paths: string[], options: { for: string }) =>
      (await import('./retention.ts')).pin(context, paths, options),
    )
  fs.command('unpin')
    .description('end your pins of files')
    .argument('<paths...>', PATH)
    .option('--all', "everybody's, of files that you own")
    .action(async (paths: string[], options: { all?: true }) =>
      (await import('./retention.ts')).unpin(context, paths, options),
    )
  fs.command('expire')
    .description('have files go by themselves')
    .argument('<paths...>', PATH)
    .requiredOption('--in <duration>', 'such as 12h or 30d; `never` takes it back')
    .action(async (paths: string[], options: { in: string }) =>
      (await import('./retention.ts')).expire(context, paths, options),
    )
  fs.command('reserve')
    .description("keep some of a volume's quota for what you are going to write")
    .argument('<directory>', `${PATH}, of any in which you may write`)
    .argument('<size>', 'such as 50GiB')
    .requiredOption('--for <duration>', 'such as 12h or 30d')
    .action(async (path: string, size: string, options: { for: string }) =>
      (await import('./retention.ts')).reserve(context, path, size, options),
    )
  fs.command('unreserve')
    .description('give back what is left of your reservation')
    .argument('<volume>')
    .option('--all', "everybody's, in a volume that you own")
    .action(async (volume: string, options: { all?: true }) =>
      (await import('./retention.ts')).unreserve(context, volumeName(volume), options),
    )
}

/** What is copied or moved, and where to. */
function lastApart(paths: readonly string[], otherwise?: string): [sources: readonly string[], target: string] {
  if (paths.length === 1 && otherwise !== undefined) return [paths, otherwise]
  if (paths.length > 1) return [paths.slice(0, -1), paths.at(-1)!]
  throw new RoostError('USAGE', 'say where it is to go, too')
}

/** `NaN` where it is none: the command says so, naming the option. */
function wholeNumber(value: string): number {
  return /^\d{1,15}$/.test(value) ? Number(value) : NaN
}
