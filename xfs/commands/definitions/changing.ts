import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { AccessOptions } from '../access.ts'
import type { TransferOptions } from '../copy.ts'
import { volumeName } from '../grid-path.ts'
import type { RightsOptions } from '../owners.ts'
import { PATH, splitDestination } from './arguments.ts'

export function registerChanging(fs: Command, context: CommandContext): void {
  fs.command('mkdir')
    .description('create directories')
    .argument('<paths...>', PATH)
    .option('-p, --parents', 'create parent directories as needed, and accept existing directories')
    .action(async (paths: string[], options: { parents?: true }) =>
      (await import('../change.ts')).makeDirectories(context, paths, options),
    )
  fs.command('rm')
    .alias('remove')
    .description('remove files')
    .argument('<paths...>', PATH)
    .option('-r, --recursive', 'remove directories and their contents')
    .option('-f, --force', 'ignore files that do not exist')
    .action(async (paths: string[], options: { recursive?: true; force?: true }) =>
      (await import('../change.ts')).remove(context, paths, options),
    )
  fs.command('rmdir')
    .description('remove empty directories')
    .argument('<paths...>', PATH)
    .action(async (paths: string[]) => (await import('../change.ts')).removeDirectories(context, paths))
  fs.command('mv')
    .description('move files and directories: atomically within a volume, otherwise by copying')
    .argument('<paths...>', 'sources, then the destination, in the same forms as for cp')
    .option('-T, --no-target-directory', 'move to the destination itself, not into it; finishes an incomplete move')
    .option('--force', 'when copying, let a file or link replace a directory that is not empty')
    .option('--async', 'print the transfer ids and return without waiting')
    .action(async (paths: string[], options: TransferOptions) =>
      (await import('../copy.ts')).move(context, ...splitDestination(paths), options),
    )
  fs.command('ln')
    .description('create a hard or symbolic link')
    .argument('<target>', 'existing file to link to; with -s, any path')
    .argument('<path>', PATH)
    .option('-s, --symbolic', 'create a symbolic link')
    .action(async (target: string, path: string, options: { symbolic?: true }) =>
      (await import('../change.ts')).link(context, target, path, options),
    )
  fs.command('touch')
    .description('create empty files or update modification times')
    .argument('<paths...>', PATH)
    .action(async (paths: string[]) => (await import('../change.ts')).touch(context, paths))
  fs.command('chmod')
    .description('change file permissions')
    .argument('<mode>', 'octal mode such as 640, or symbolic mode such as g+w')
    .argument('<paths...>', PATH)
    .option('-R, --recursive', 'change directories recursively')
    .action(async (mode: string, paths: string[], options: RightsOptions) =>
      (await import('../owners.ts')).changeMode(context, mode, paths, options),
    )
  fs.command('chown')
    .description('change the owner of files (volume owner only)')
    .argument('<member>', 'name or id of the new owner')
    .argument('<paths...>', PATH)
    .option('-R, --recursive', 'change directories recursively')
    .action(async (owner: string, paths: string[], options: RightsOptions) =>
      (await import('../owners.ts')).changeOwner(context, owner, paths, options),
    )
  fs.command('chgrp')
    .description('change the group of directories, and so of the files in them')
    .argument('<group>', 'a group of the volume that you belong to, or "" for no group')
    .argument('<paths...>', PATH)
    .option('-R, --recursive', 'change directories recursively')
    .action(async (name: string, paths: string[], options: RightsOptions) =>
      (await import('../owners.ts')).changeGroup(context, name, paths, options),
    )
  fs.command('group')
    .description("list a volume's groups or their members; the volume owner can also change them")
    .argument('<volume>', 'volume name')
    .argument('[words...]', 'group name, followed by members to add (NAME) or remove (-NAME)')
    .allowUnknownOption()
    .action(async (volume: string, words: string[]) =>
      (await import('../owners.ts')).group(context, volumeName(volume), words),
    )
  fs.command('acl')
    .description('show or change the access control lists of directories, using getfacl and setfacl syntax')
    .argument('<path>', PATH)
    .argument('[entries...]', 'entries to set (user:NAME:rw, default:user:NAME:rwx, mask::r) or remove (-user:NAME)')
    .option('-R, --recursive', 'include all directories below; w also adds g+w to the files that have g+r')
    .option('--remove-all', 'remove the ACL and the default ACL, like setfacl -b')
    .option('--remove-default', "remove a directory's default ACL")
    .allowUnknownOption()
    .action(async (path: string, entries: string[], options: AccessOptions) =>
      (await import('../access.ts')).access(context, path, entries, options),
    )
  fs.command('attr')
    .description('show, set or remove file attributes')
    .argument('<path>', PATH)
    .argument('[changes...]', 'NAME=VALUE to set an attribute, -NAME to remove one')
    .allowUnknownOption()
    .action(async (path: string, changes: string[]) =>
      (await import('../attributes.ts')).attributes(context, path, changes),
    )
}
