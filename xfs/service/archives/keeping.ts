import { randomBytes } from 'node:crypto'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { ArchiveCommands } from './archive-commands.ts'

/**
 * Throws `CONFIG_MALFORMED` unless an archive keeps what it is given. One read-back does not show that: `get` may move the file
 * out, and `put` may ignore the name or write into the spool. This leaves two small files in the archive.
 */
export async function requireKeeping(commands: ArchiveCommands, archive: string, spool: string): Promise<void> {
  const names = [1, 2].map(() => `.roost-trial-${randomBytes(8).toString('hex')}`)
  const inOwnDirectory = async (use: (file: string) => Promise<void>): Promise<void> => {
    const directory = await mkdtemp(join(spool, 'trial-'))
    await use(join(directory, 'file')).finally(() => rm(directory, { recursive: true, force: true }))
  }
  const readBack = (name: string): Promise<void> =>
    inOwnDirectory(async (file) => {
      await commands.restore(name)
      await commands.get(name, file)
      if ((await readFile(file, 'utf8')) !== name) throw commands.failure(`${name} came back different`)
    })
  for (const name of names) await inOwnDirectory((file) => writeFile(file, name).then(() => commands.put(name, file)))
  try {
    await readBack(names[0]!)
    await readBack(names[0]!)
  } catch (cause) {
    const { code, message } = asRoostError(cause)
    if (code !== 'TRANSFER_FAILED') throw cause
    throw new RoostError('CONFIG_MALFORMED', `a test file was not kept, so nothing is freed (${message})`, {
      cause,
      hint: `in plugins.xfs.archives.${archive}, \`put\` must store each {name} outside the spool, and \`get\` must leave it there`,
    })
  }
}
