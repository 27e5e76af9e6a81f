import { randomBytes } from 'node:crypto'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { PluginCheck } from '../../../overlay/contract/index.ts'
import { asRoostError } from '../../../overlay/index.ts'
import { ArchiveCommands, type CommandsOptions } from './archive-commands.ts'
import { requireKeeping } from './keeping.ts'

/** roost never deletes from an archive, so all trials share one file. */
const NAME = 'roost-doctor.txt'
const TEXT = '`roost doctor` stores this file to test the archive. You can delete it.\n'
const TRIAL_MS = 20_000

/**
 * Tries an archive for `roost doctor`: reads a small file back, after storing it unless it is there. It also checks that the
 * archive keeps files, unless that is known.
 */
export async function tryArchive(options: Omit<CommandsOptions, 'isVerifying' | 'signal'>): Promise<PluginCheck> {
  const { archive, state } = options
  const name = `archive ${archive.name}`
  const signal = AbortSignal.timeout(TRIAL_MS)
  const directory = join(archive.spool, `roost-spool-trial-${randomBytes(4).toString('hex')}`)
  const commands = new ArchiveCommands({ ...options, isVerifying: true, signal }, directory)
  const [outgoing, incoming] = [join(directory, 'out'), join(directory, 'in')]
  const readBack = async (): Promise<void> => {
    await rm(incoming, { force: true })
    await commands.restore(NAME)
    await commands.get(NAME, incoming)
    if ((await readFile(incoming, 'utf8')) !== TEXT) throw commands.failure(`${NAME} came back different`)
  }
  try {
    if (archive.refusal) throw archive.refusal
    await mkdir(directory, { recursive: true, mode: 0o700 })
    await readBack().catch(async (thrown: unknown) => {
      if (asRoostError(thrown).code !== 'TRANSFER_FAILED') throw thrown
      await writeFile(outgoing, TEXT)
      await commands.put(NAME, outgoing)
      await rm(outgoing, { force: true })
      await readBack()
    })
    if (!state.isKeeping) await requireKeeping(commands, archive.name, directory)
    state.isKeeping = true
    return { name, state: 'ok', detail: `read back ${NAME}` }
  } catch (thrown) {
    if (signal.aborted) {
      const detail = `a test file did not come back within ${TRIAL_MS / 1_000} s`
      return { name, state: 'warning', detail, hint: 'tape and cold storage take longer; otherwise check its server' }
    }
    const { message, hint } = asRoostError(thrown)
    return { name, state: 'failed', detail: message, hint }
  } finally {
    // If the spool cannot be used, the check already says so.
    await rm(directory, { recursive: true, force: true }).catch(() => {})
  }
}
