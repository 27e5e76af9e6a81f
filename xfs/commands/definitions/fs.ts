import type { CommandModule } from '../../../overlay/contract/index.ts'
import { requireUtf8Arguments } from '../utf8-arguments.ts'
import { registerChanging } from './changing.ts'
import { registerCopying, registerMirroring } from './copying.ts'
import { addExamples } from './examples.ts'
import { registerMounting } from './mounting.ts'
import { registerReading } from './reading.ts'
import { registerLocking, registerRetention } from './retention.ts'
import { registerS3 } from './s3.ts'
import { registerVolumes, registerSnapshots } from './volumes.ts'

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
