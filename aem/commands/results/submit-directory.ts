import { existsSync, realpathSync } from 'node:fs'
import { dirname, relative } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isWithin } from '../../data/disk/index.ts'
import { directoryIdentityOf, sentIdentityOf } from '../../data/results/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { shortId } from '../../client/index.ts'

type Context = Pick<CommandContext, 'stateDir' | 'output'>

/**
 * Returns the submit directory if it is on this machine, and otherwise the current one. A directory that was renamed is
 * found from within. Throws `CONFLICT` if another has taken its name, unless the user is in that one.
 */
export function folderPath({ stateDir, output }: Context, plan: ResultPlan): string {
  const { id, folder, submittedAtMs } = plan
  if (!folder?.isLocal || folder.directory === undefined) return '.'
  const { directory } = folder
  const sent = sentIdentityOf(stateDir, directory, submittedAtMs)
  const hasMoved = sent !== undefined && sent !== directoryIdentityOf(directory)
  const renamed = hasMoved ? findFromWithin(sent) : undefined
  if (renamed !== undefined) return renamed
  if (!existsSync(directory)) return '.'
  if (hasMoved) {
    const message = `${directory} has been replaced since job ${shortId(id)} was sent from it`
    // A fresh clone, or a file system that renumbers its inodes, is still the same project.
    if (!isWithin(realpathSync.native('.'), realpathSync.native(directory)))
      throw new RoostError('CONFLICT', message, {
        hint: `run \`roost get ${shortId(id)}\` in the job's folder, or choose a directory with --to`,
      })
    output.progress(message, 'warning')
  }
  const path = relative('.', directory) || '.'
  return path.startsWith('..') ? directory : path
}

/** Returns whether a path leads to the directory that a job was sent from, under whatever name. */
export function isSubmitDirectory({ stateDir }: Context, { folder, submittedAtMs }: ResultPlan, path: string): boolean {
  if (folder?.directory === undefined || !existsSync(path)) return false
  const sent = sentIdentityOf(stateDir, folder.directory, submittedAtMs)
  if (sent !== undefined && sent === directoryIdentityOf(path)) return true
  return existsSync(folder.directory) && realpathSync.native(folder.directory) === realpathSync.native(path)
}

/** Finds a directory by its identity among the current one and those above it. */
function findFromWithin(identity: string): string | undefined {
  if (directoryIdentityOf('.') === identity) return '.'
  for (let path = realpathSync.native('.'); path !== '/'; path = dirname(path))
    if (directoryIdentityOf(path) === identity) return path
  return undefined
}
