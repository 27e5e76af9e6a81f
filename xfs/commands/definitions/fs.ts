import type { Command } from 'commander'
import type { CommandContext, CommandModule } from '../../../overlay/contract/index.ts'
import type { MountOptions } from '../mount.ts'
import { requireUtf8Arguments } from '../utf8-arguments.ts'
import { PATH } from './arguments.ts'
import { registerChanging } from './changing.ts'
import { registerCopying, registerMirroring } from './copying.ts'
import { addExamples } from './examples.ts'
import { registerReading } from './reading.ts'
import { registerArchiving, registerLocking, registerRetention } from './retention.ts'
import { registerS3 } from './s3.ts'
import { registerVolumes, registerSnapshots } from './volumes.ts'
import { withStaleOption } from './stale.ts'

/** Declares the `roost fs` commands. Each implementation is loaded on first use. */
export const commands: CommandModule = {
  completions: {
    async volume(context, _prefix, signal) {
      const response = await context.fetch('http://roost/xfs/volumes', { signal })
      return ((await response.json()) as { volumes: string[] }).volumes.map((word) => ({ word }))
    },
  },
  register(program, session) {
    const fs = program
      .command('fs')
      .description('store and manage files in volumes')
      .hook('preAction', requireUtf8Arguments)
    withStaleOption(fs, session, (context) => {
      registerCopying(fs.commandsGroup('Copy files:'), context)
      registerMirroring(fs, context)
      registerReading(fs.commandsGroup('Read files:'), context)
      registerChanging(fs.commandsGroup('Change files and permissions:'), context)
      registerMounting(fs.commandsGroup('Mount volumes:'), context)
      registerVolumes(fs.commandsGroup('Manage volumes:'), context)
      registerSnapshots(fs, context)
      registerLocking(fs.commandsGroup('Locks and retention:'), context)
      registerRetention(fs, context)
      registerArchiving(fs, context)
      registerS3(fs.commandsGroup('Use volumes from other programs:'), context)
    })
    addExamples(fs)
  },
}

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
      (await import('../mount.ts')).mount(context, volume, directory, options),
    )
  fs.command('unmount')
    .alias('umount')
    .description('save all writes to a mounted volume, and unmount it')
    .argument('<directory>', 'the directory on which it is mounted')
    .option('--force', 'unmount even if it is in use or has writes that cannot be saved')
    .action(async (directory: string, options: { force?: true }) =>
      (await import('../mount.ts')).unmount(context, directory, options),
    )
}
