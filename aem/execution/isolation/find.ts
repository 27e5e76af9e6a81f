import { execFile } from 'node:child_process'
import { chown, mkdir, mkdtemp, realpath, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Bubblewrap } from './bubblewrap.ts'
import { isBelow, NOBODY, SYSTEM_PATHS, type Isolator } from './isolator.ts'
import { findTools, type Tools } from './tools.ts'
import { Unshare } from './unshare.ts'

/**
 * The result of probing isolation. Installed tools may still not work, so each is tested by running a command inside
 * it.
 */

interface FoundIsolation {
  readonly isolator: Isolator | undefined
  /** Why isolation is unavailable. */
  readonly missing: string | undefined
  /** Why containers are unavailable. */
  readonly containersProblem: string | undefined
}

const TRIAL_MS = 10_000
/** A probe that succeeds if it can write to its sandbox, cannot write to the system, and sees few processes. */
const TRIAL =
  'touch here && ! touch /etc/roost-trial 2>/dev/null && [ ! -e "$1" ] && [ -e /tmp ] && set -- /proc/[0-9]* && [ $# -lt 9 ] && echo isolated'

/** The expected status in an empty container: it was entered, and the command was not found. */
const NOT_FOUND_STATUS = 127

/** Finds a working isolator. `root` is the directory that holds the sandboxes. */
export async function findIsolation(root: string, only?: Isolator['name']): Promise<FoundIsolation> {
  const none = (missing: string): FoundIsolation => ({ isolator: undefined, missing, containersProblem: missing })
  if (process.platform !== 'linux') return none('isolation is only supported on Linux')
  const location = await realpath(root)
  const system = SYSTEM_PATHS.find((path) => isBelow(location, path))
  if (system !== undefined) return none(`the data directory is in ${system}, which isolated units can read`)
  const tools = findTools(process.env['PATH'] ?? '')
  const isolators = [
    ...(tools?.bwrap && (!NOBODY || tools.setpriv) ? [new Bubblewrap(tools)] : []),
    ...(tools?.unshare && tools.setpriv ? [new Unshare(tools)] : []),
  ].filter(({ name }) => only === undefined || name === only)
  for (const isolator of isolators)
    if (await isolates(isolator, location))
      return { isolator, missing: undefined, containersProblem: await probeContainers(isolator, tools!, location) }
  return none(
    isolators.length === 0
      ? "neither bubblewrap nor util-linux's unshare and setpriv are installed"
      : `${isolators.map(({ name }) => name).join(' and ')} cannot create namespaces on this machine`,
  )
}

async function isolates(isolator: Isolator, location: string): Promise<boolean> {
  const { stdout } = await attempt(isolator, location, (hidden) => ({ command: ['sh', '-c', TRIAL, 'trial', hidden] }))
  return stdout === 'isolated\n'
}

async function probeContainers(isolator: Isolator, { perl }: Tools, location: string): Promise<string | undefined> {
  if (perl === undefined) return 'containers need Perl'
  const { status } = await attempt(isolator, location, (imageRoot) => ({ command: ['none'], imageRoot }))
  return status === NOT_FOUND_STATUS ? undefined : `${isolator.name} cannot start containers on this machine`
}

/** Runs a probe in isolation. `trialOf` receives an empty directory that is hidden from the probe. */
async function attempt(
  isolator: Isolator,
  location: string,
  trialOf: (empty: string) => { readonly command: readonly string[]; readonly imageRoot?: string },
): Promise<{ readonly status: unknown; readonly stdout: string }> {
  const directory = await mkdtemp(join(location, '.trial-'))
  try {
    const [work, tmp, root] = ['work', 'tmp', 'root'].map((name) => join(directory, name)) as [string, string, string]
    for (const path of [work, tmp, root]) await mkdir(path, { mode: 0o700 })
    if (NOBODY) for (const path of [work, tmp]) await chown(path, NOBODY.uid, NOBODY.gid)
    const { command, imageRoot } = trialOf(root)
    const own = { work, tmp, root, cwd: work, socketDirectory: undefined, peersDirectory: undefined }
    const view = { ...own, user: NOBODY, imageRoot, hasNetwork: false }
    const [program, ...words] = [...isolator.wrap(view), ...command]
    const { stdout } = await promisify(execFile)(program!, words, { timeout: TRIAL_MS, killSignal: 'SIGKILL' })
    return { status: 0, stdout }
  } catch (thrown) {
    return { status: (thrown as { code?: unknown }).code, stdout: '' }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}
