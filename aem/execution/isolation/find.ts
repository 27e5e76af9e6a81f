import { execFile } from 'node:child_process'
import { chown, mkdir, mkdtemp, readFile, realpath, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Bubblewrap } from './bubblewrap.ts'
import { guardPrefix, guardProblem } from './guard.ts'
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
  /** Why isolated units cannot get a private network. */
  readonly relayProblem?: string | undefined
}

const TRIAL_MS = 10_000
/** A probe that succeeds if it can write to its sandbox, cannot write to the system, and sees few processes. */
const TRIAL =
  'touch here && ! touch /etc/roost-trial 2>/dev/null && [ ! -e "$1" ] && [ -e /tmp ] && set -- /proc/[0-9]* && [ $# -lt 9 ] && echo isolated'

/** Binds a TCP socket, which fails unless the relay can inspect the call and configure the namespace. */
const RELAY_TRIAL = 'socket my $socket, 2, 1, 0; exit !bind $socket, pack "S n C4 x8", 2, 0, 127, 0, 0, 1'

/** The expected status in an empty container: it was entered, and the command was not found. */
const NOT_FOUND_STATUS = 127

/** Finds a working isolator. `root` is the directory that holds the sandboxes. Units never see `privatePaths`. */
export async function findIsolation(
  root: string,
  only?: Isolator['name'],
  privatePaths: readonly string[] = [],
): Promise<FoundIsolation> {
  const none = (missing: string): FoundIsolation => ({ isolator: undefined, missing, containersProblem: missing })
  if (process.platform !== 'linux') return none('isolation is only supported on Linux')
  const location = await realpath(root)
  const system = SYSTEM_PATHS.find((path) => isBelow(location, path))
  const hidden = pathsToHide(privatePaths)
  if (system !== undefined && !hidden.some((path) => isBelow(location, path)))
    return none(`the data directory is in ${system}, which isolated units can read`)
  const tools = findTools(process.env['PATH'] ?? '')
  const isolators = [
    ...(tools?.bwrap && (!NOBODY || tools.setpriv) ? [new Bubblewrap(tools, hidden)] : []),
    ...(tools?.unshare && tools.setpriv ? [new Unshare(tools, hidden)] : []),
  ].filter(({ name }) => only === undefined || name === only)
  for (const isolator of isolators)
    if (await isolates(isolator, location)) {
      const [containersProblem, relayProblem] = await Promise.all(
        [probeContainers, probeRelay].map((probe) => probe(isolator, tools!, location)),
      )
      return { isolator, missing: undefined, containersProblem, relayProblem }
    }
  return none(
    isolators.length === 0
      ? "neither bubblewrap nor util-linux's unshare and setpriv are installed"
      : `${isolators.map(({ name }) => name).join(' and ')} cannot create namespaces on this machine${await appArmorAdvice()}`,
  )
}

/** Names the remedy if AppArmor denies user namespaces to programs without a profile, as on Ubuntu 24.04. */
async function appArmorAdvice(): Promise<string> {
  const setting = await readFile('/proc/sys/kernel/apparmor_restrict_unprivileged_userns', 'utf8').catch(() => '')
  return setting.trim() === '1' ? ' (AppArmor restricts them; run `sudo roost service apparmor`)' : ''
}

/** Returns the outermost private directories that are inside system directories. */
function pathsToHide(privatePaths: readonly string[]): string[] {
  const visible = [...new Set(privatePaths)].filter((path) => SYSTEM_PATHS.some((system) => isBelow(path, system)))
  return visible.filter((path) => !visible.some((other) => other !== path && isBelow(path, other)))
}

async function probeRelay(isolator: Isolator, { perl = '' }: Tools, location: string): Promise<string | undefined> {
  const problem = guardProblem()
  if (problem !== undefined) return problem
  const prefix = guardPrefix('unit', { member: '', node: '', peers: [], ports: [] })
  const { status } = await attempt(isolator, location, () => ({ prefix, command: [perl, '-e', RELAY_TRIAL] }))
  return status === 0
    ? undefined
    : 'a private network needs Linux 5.8 or later, with seccomp notifications and ptrace allowed'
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
  trialOf: (empty: string) => {
    readonly command: readonly string[]
    readonly imageRoot?: string
    readonly prefix?: readonly string[]
  },
): Promise<{ readonly status: unknown; readonly stdout: string }> {
  const directory = await mkdtemp(join(location, '.trial-'))
  try {
    const [work, tmp, root] = ['work', 'tmp', 'root'].map((name) => join(directory, name)) as [string, string, string]
    for (const path of [work, tmp, root]) await mkdir(path, { mode: 0o700 })
    if (NOBODY) for (const path of [work, tmp]) await chown(path, NOBODY.uid, NOBODY.gid)
    const { command, imageRoot, prefix = [] } = trialOf(root)
    const own = { work, tmp, root, cwd: work, socketDirectory: undefined, peersDirectory: undefined }
    const view = { ...own, user: NOBODY, imageRoot, hasNetwork: false }
    const [program, ...words] = [...prefix, ...isolator.wrap(view), ...command]
    const { stdout } = await promisify(execFile)(program!, words, { timeout: TRIAL_MS, killSignal: 'SIGKILL' })
    return { status: 0, stdout }
  } catch (thrown) {
    return { status: (thrown as { code?: unknown }).code, stdout: '' }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}
