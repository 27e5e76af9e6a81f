import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { EndOptions } from '../read.ts'
import type { WatchOptions } from '../watch.ts'
import { PATH, wholeNumber } from './arguments.ts'

export function registerReading(fs: Command, context: CommandContext): void {
  fs.command('ls')
    .alias('list')
    .description('list directories, or list all volumes if no path is given')
    .argument('[paths...]', PATH)
    .option('-l, --long', 'show mode, owner, size and modification time; + marks a directory that has an ACL')
    .action(async (paths: string[], options: { long?: true }) =>
      (await import('../list.ts')).list(context, paths, options),
    )
  fs.command('access')
    .description('show who can read and change a file or directory, and why')
    .argument('<path>', PATH)
    .action(async (path: string) => (await import('../readers.ts')).showReaders(context, path))
  fs.command('stat')
    .description('show the metadata of a file, directory or symbolic link')
    .argument('<path>', PATH)
    .action(async (path: string) => (await import('../list.ts')).show(context, path))
  fs.command('du')
    .description('show the total size of a directory tree')
    .argument('<path>', PATH)
    .action(async (path: string) => (await import('../list.ts')).usage(context, path))
  fs.command('find')
    .description('find files by size, name, time or attributes')
    .argument('<words...>', `directories to search (${PATH}; default: all volumes), followed by an expression`)
    .action(async (words: string[]) => (await import('../find.ts')).find(context, words.slice(0, -1), words.at(-1)!))
  fs.command('watch')
    .description('print the changes to a file or below a directory as they happen')
    .argument('<path>', PATH)
    .option('--cursor <cursor>', 'resume after the line that began with this cursor')
    .option('--once', 'print the changes so far and exit')
    .action(async (path: string, options: WatchOptions) => (await import('../watch.ts')).watch(context, path, options))
  fs.command('where')
    .description('show which nodes store a file')
    .argument('<path>', PATH)
    .option('--pfn', 'print the physical name of each copy of each chunk, for use with `roost fs cat`')
    .action(async (path: string, options: { pfn?: true }) => (await import('../list.ts')).where(context, path, options))
  fs.command('url')
    .description('create temporary HTTP URLs that let anyone who has them download files')
    .argument('<paths...>', PATH)
    .option('--for <duration>', 'how long the URLs are valid, at most 1 day', '1h')
    .action(async (paths: string[], options: { for: string }) =>
      (await import('../url.ts')).url(context, paths, options),
    )
  fs.command('cat')
    .description('print files')
    .argument('<paths...>', PATH)
    .action(async (paths: string[]) => (await import('../read.ts')).cat(context, paths))
  const end = (word: 'head' | 'tail', which: string): Command =>
    fs
      .command(word)
      .description(`print the ${which} lines of a file`)
      .argument('<path>', PATH)
      .option('-n, --lines <count>', 'number of lines to print', wholeNumber, 10)
      .option('-c, --bytes <count>', 'print this many bytes instead of lines', wholeNumber)
      .action(async (path: string, options: EndOptions) => (await import('../read.ts'))[word](context, path, options))
  end('head', 'first')
  end('tail', 'last').option('-f, --follow', 'keep printing appended data until interrupted')
}
