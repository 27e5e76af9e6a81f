import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { CopyOptions, TransferOptions } from '../copy.ts'
import type { FilterOption, SyncOptions } from '../sync.ts'
import { PATH, splitDestination, wholeNumber, withMirroring } from './arguments.ts'

const BWLIMIT = [
  '--bwlimit <rate>',
  'limit the average rate of file data, in KiB/s or with a unit, such as 10M',
] as const

export function registerCopying(fs: Command, context: CommandContext): void {
  fs.command('put')
    .description('upload local files to a volume')
    .argument(
      '<files...>',
      'local files or directories ("-" for standard input), followed by the destination VOLUME:/PATH',
    )
    .option('-r, --recursive', 'copy directories recursively')
    .option('--force', 'let a file or link replace a directory that is not empty')
    .option(...BWLIMIT)
    .option('--append', 'append to the destination file, creating it if necessary')
    .option(
      '--at <offset>',
      'overwrite part of the destination file, starting at this byte offset (from 0)',
      wholeNumber,
    )
    .action(async (paths: string[], options: CopyOptions & { append?: true; at?: number }) => {
      const [sources, target] = splitDestination(paths)
      if (options.append) await (await import('../put-part.ts')).append(context, sources, target, options)
      else if (options.at === undefined) await (await import('../copy.ts')).put(context, sources, target, options)
      else
        await (await import('../put-part.ts')).overwrite(context, sources, { ...options, target, offset: options.at })
    })
  fs.command('get')
    .description('download files from a volume')
    .argument('<paths...>', 'one or more VOLUME:/PATH, followed by the local destination (default: current directory)')
    .option('-r, --recursive', 'copy directories recursively')
    .option('--force', 'replace existing files, and directories that are in the way of a file')
    .option(...BWLIMIT)
    .action(async (paths: string[], options: CopyOptions) =>
      (await import('../copy.ts')).get(context, ...splitDestination(paths, '.'), options),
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
      (await import('../copy.ts')).copy(context, ...splitDestination(paths), options),
    )
  fs.command('transfers')
    .description("list the daemon's current and past transfers")
    .argument('[id]', 'show the details of this transfer')
    .option('--cancel', 'cancel the transfer and remove partially copied files')
    .action(async (id: string | undefined, options: { cancel?: true }) =>
      (await import('../transfers.ts')).transfers(context, id, options),
    )
}

export function registerMirroring(fs: Command, context: CommandContext): void {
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
    .option(...BWLIMIT)
    .option('-a, --archive', 'copy modes even if that opens existing entries of a volume to more members')
    .action(async (source: string, target: string, options: SyncOptions) =>
      (await import('../sync.ts')).sync(context, source, target, { ...options, filters: filters.splice(0) }),
    )
  fs.command('export')
    .description('write a volume or directory as a tar archive')
    .argument('<source>', `volume name or ${PATH}`)
    .argument('[file]', 'archive to write, compressed if it ends in .gz, .zst, .xz or .bz2 (default: standard output)')
    .option('--force', 'replace an existing archive')
    .action(async (source: string, file: string | undefined, options: { force?: true }) =>
      (await import('../archive/index.ts')).exportArchive(context, source, file, options),
    )
  fs.command('import')
    .description('unpack a tar archive into a volume, replacing files with the same names')
    .argument('<file>', 'archive to read, which may be compressed; "-" for standard input')
    .argument('<destination>', `volume name or ${PATH}`)
    .option('-a, --archive', 'restore permissions even if that opens existing entries to more members')
    .action(async (file: string, target: string, options: { archive?: true }) =>
      (await import('../archive/index.ts')).importArchive(context, file, target, options),
    )
}
