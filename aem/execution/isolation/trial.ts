import { chown, copyFile, mkdir, mkdtemp, realpath, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { runProgram } from '../../../lib/common/index.ts'
import { NOBODY, type HostMount, type Isolator } from './isolator.ts'

const TRIAL_MS = 10_000

interface Trial {
  readonly command: readonly string[]
  readonly imageRoot?: string
  readonly prefix?: readonly string[]
  readonly hostMounts?: readonly HostMount[]
  /** A program that the probe must be able to run. */
  readonly file?: HostMount
  readonly timeoutMs?: number
}

/** Runs a probe in isolation. `trialOf` receives an empty directory that is hidden from the probe. */
export async function runTrial(
  isolator: Isolator,
  location: string,
  trialOf: (empty: string) => Trial,
): Promise<{ readonly status: number | undefined; readonly stdout: string; readonly cause: string }> {
  let directory: string | undefined
  try {
    directory = await realpath(await mkdtemp(join(location, '.trial-')))
    const [work, tmp, root] = [join(directory, 'work'), join(directory, 'tmp'), join(directory, 'root')]
    for (const path of [work, tmp, root]) await mkdir(path, { mode: 0o700 })
    if (NOBODY) for (const path of [work, tmp]) await chown(path, NOBODY.uid, NOBODY.gid)
    const { command, imageRoot, prefix = [], hostMounts: mounts = [], file, timeoutMs = TRIAL_MS } = trialOf(root)
    const hostMounts = file ? [...mounts, await executableMount(file, directory)] : mounts
    const own = { work, tmp, root, cwd: work, socketDirectory: undefined, peersDirectory: undefined }
    const view = { ...own, user: NOBODY, imageRoot, hostMounts, hasNetwork: false }
    const [program, ...words] = [...prefix, ...isolator.wrap(view), ...command]
    const env = { ...process.env, LC_ALL: 'C' }
    const { status, stdout, stderr, failure } = await runProgram(program!, words, { timeoutMs, env })
    return { status, stdout, cause: /\S.{0,160}/.exec(stderr)?.[0] ?? `the probe ${failure ?? 'was not isolated'}` }
  } catch (thrown) {
    return { status: undefined, stdout: '', cause: (thrown as Error).message }
  } finally {
    if (directory) await rm(directory, { recursive: true, force: true })
  }
}

/** Returns a mount that a probe's user can run. Only a file that is closed to others is copied, which takes longer. */
async function executableMount({ source, path }: HostMount, directory: string): Promise<HostMount> {
  const { mode } = await stat(source)
  if (!NOBODY || (mode & 0o5) === 0o5) return { source: await realpath(source), path }
  const copy = join(directory, 'program')
  await copyFile(source, copy)
  await chown(copy, NOBODY.uid, NOBODY.gid)
  return { source: copy, path }
}
