import { existsSync, realpathSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isWithin } from '../../data/disk/index.ts'
import { repositoryOf, type Head } from '../../data/folders/scan/index.ts'
import { directoryIdentityOf, uploadOf, type Upload } from '../../data/results/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { shortId } from '../../client/index.ts'

type Context = Pick<CommandContext, 'stateDir' | 'output'>

/**
 * Returns the submit directory if it is on this machine, and otherwise the current one. A directory that was renamed is
 * found from within. Throws `CONFLICT` if another has taken its name, unless the user is in that one.
 */
export function folderPath({ stateDir, output }: Context, plan: ResultPlan): string {
  const { id, folder } = plan
  if (!folder?.isLocal || folder.directory === undefined) return '.'
  const { directory } = folder
  const sent = uploadFor(stateDir, plan)?.identity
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

/** Returns the absolute path that a job's folder has on this machine, if it is here. */
export function localFolderOf({ stateDir }: Pick<Context, 'stateDir'>, plan: ResultPlan): string | undefined {
  const { isLocal, directory } = plan.folder ?? {}
  if (!isLocal || directory === undefined) return undefined
  const sent = uploadFor(stateDir, plan)?.identity
  const renamed = sent !== undefined && sent !== directoryIdentityOf(directory) ? findFromWithin(sent) : undefined
  return renamed === undefined ? (existsSync(directory) ? directory : undefined) : resolve(renamed)
}

/** Returns whether a path leads to the directory that a job was sent from, under whatever name. */
export function isSubmitDirectory({ stateDir }: Context, plan: ResultPlan, path: string): boolean {
  const { folder } = plan
  if (folder?.directory === undefined || !existsSync(path)) return false
  const sent = uploadFor(stateDir, plan)?.identity
  if (sent !== undefined && sent === directoryIdentityOf(path)) return true
  return existsSync(folder.directory) && realpathSync.native(folder.directory) === realpathSync.native(path)
}

/** Returns this machine's record of the upload of a job's folder. */
export function uploadFor(stateDir: string | undefined, { folder }: ResultPlan): Upload | undefined {
  return folder?.directory && folder.snapshot ? uploadOf(stateDir, folder.directory, folder.snapshot) : undefined
}

/**
 * Throws `CONFLICT` if a job's folder has moved on to another Git branch. A branch that was renamed or deleted cannot be
 * returned to, and a new one at the same commit has the same files.
 */
export function requireSameBranch(context: Context, plan: ResultPlan, path: string, advice?: string): void {
  // The current directory stands in for a folder that is gone, such as a worktree.
  const standsIn = path === '.' && !existsSync(plan.folder?.directory ?? '')
  const sent = standsIn || isSubmitDirectory(context, plan, path) ? uploadFor(context.stateDir, plan)?.head : undefined
  if (!sent) return
  const repository = repositoryOf(realpathSync.native(path))
  const now = repository.readHead()
  if (!now || now.commit === sent.commit || (sent.branch !== undefined && now.branch === sent.branch)) return
  if (sent.branch !== undefined && !repository.hasBranch(sent.branch)) return
  const nameOf = ({ branch, commit }: Head): string => (branch ? `branch ${branch}` : `commit ${commit.slice(0, 10)}`)
  const command = `roost get ${shortId(plan.id)}`
  throw new RoostError(
    'CONFLICT',
    `job ${shortId(plan.id)} ran on ${nameOf(sent)}, but the folder is on ${nameOf(now)}`,
    {
      hint: advice ?? `return there and run \`${command}\`, or add --to DIRECTORY, or --force to take its results here`,
    },
  )
}

/** Finds a directory by its identity among the current one and those above it. */
function findFromWithin(identity: string): string | undefined {
  if (directoryIdentityOf('.') === identity) return '.'
  for (let path = realpathSync.native('.'); path !== '/'; path = dirname(path))
    if (directoryIdentityOf(path) === identity) return path
  return undefined
}
