import { readFile, realpath } from 'node:fs/promises'
import { basename } from 'node:path'
import { helperPath } from '../system/index.ts'
import { Bubblewrap } from './bubblewrap.ts'
import { guardPrefix, guardProblem } from './guard.ts'
import { isBelow, NOBODY, SYSTEM_PATHS, type Isolator } from './isolator.ts'
import { findTools, type Tools } from './tools.ts'
import { runTrial } from './trial.ts'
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

/** A probe that succeeds if it can write to its sandbox, cannot write to the system, and sees few processes. */
const TRIAL =
  'touch here && ! touch /etc/roost-trial 2>/dev/null && [ ! -e "$1" ] && [ -e /tmp ] && set -- /proc/[0-9]* && [ $# -lt 9 ] && echo isolated'

/** Binds a TCP socket, which fails unless the relay can inspect the call and configure the namespace. */
const RELAY_TRIAL = 'socket my $socket, 2, 1, 0; exit !bind $socket, pack "S n C4 x8", 2, 0, 127, 0, 0, 1'

/** The expected status in an empty container: it was entered, and the command was not found. */
const NOT_FOUND_STATUS = 127

const NAMESPACE_RESTRICTIONS = [
  ['user/max_user_namespaces', '0', 'user namespaces are off: raise the sysctl user.max_user_namespaces'],
  ['kernel/unprivileged_userns_clone', '0', 'user namespaces are off: set the sysctl kernel.unprivileged_userns_clone'],
  [
    'kernel/apparmor_restrict_unprivileged_userns',
    '1',
    'AppArmor restricts user namespaces: run `roost service setup`',
  ],
] as const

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
  const isolators: Isolator[] = [
    ...(tools?.bwrap && (!NOBODY || tools.setpriv) ? [new Bubblewrap(tools, hidden)] : []),
    ...(tools?.unshare && tools.setpriv ? [new Unshare(tools, hidden)] : []),
  ].filter(({ name }) => only === undefined || name === only)
  if (!tools || isolators.length === 0)
    return none("neither bubblewrap nor util-linux's unshare and setpriv are installed")
  const problems: string[] = []
  for (const [index, candidate] of isolators.entries()) {
    let isolator = candidate
    let problem = await probeIsolation(isolator, location)
    if (problem?.includes('--perms')) {
      isolator = new Bubblewrap({ ...tools, lacksPermsOption: true }, hidden)
      problem = await probeIsolation(isolator, location)
    }
    if (problem === undefined) {
      const [containers, relayProblem] = await Promise.all([
        addContainers(isolator, isolators[index + 1], tools, location),
        probeRelay(isolator, tools, location),
      ])
      return { ...containers, missing: undefined, relayProblem }
    }
    problems.push(`${isolator.name} fails (${problem})`)
  }
  const text = problems.join(' and ')
  return none(text + (/\benv: /.test(text) ? '; it needs Perl or GNU coreutils 8.31' : await namespaceAdvice()))
}

/**
 * Probes containers, and leaves them to `fallback` if only that can start them. Since Ubuntu 25.04, AppArmor denies
 * bubblewrap's children the capability for chroot(2).
 */
async function addContainers(
  isolator: Isolator,
  fallback: Isolator | undefined,
  { perl }: Tools,
  location: string,
): Promise<Pick<FoundIsolation, 'isolator' | 'containersProblem'>> {
  if (perl === undefined) return { isolator, containersProblem: 'containers need Perl' }
  const problem = await probeContainers(isolator, location)
  if (problem === undefined) return { isolator, containersProblem: undefined }
  if (!fallback || (await probeIsolation(fallback, location)) || (await probeContainers(fallback, location)))
    return { isolator, containersProblem: problem + (await namespaceAdvice()) }
  const wrap: Isolator['wrap'] = (view) => (view.imageRoot === undefined ? isolator : fallback).wrap(view)
  return { isolator: { name: isolator.name, forContainers: fallback, wrap }, containersProblem: undefined }
}

/** Names the kernel setting that denies user namespaces, if there is one, and the remedy. */
async function namespaceAdvice(): Promise<string> {
  for (const [setting, value, advice] of NAMESPACE_RESTRICTIONS) {
    const text = await readFile(`/proc/sys/${setting}`, 'utf8').catch(() => '')
    if (text.trim() === value) return `; ${advice}`
  }
  return ''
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
  const { status } = await runTrial(isolator, location, () => ({ prefix, command: [perl, '-e', RELAY_TRIAL] }))
  return status === 0
    ? undefined
    : 'a private network needs Linux 5.8 or later, with seccomp notifications and ptrace allowed'
}

async function probeIsolation(isolator: Isolator, location: string): Promise<string | undefined> {
  const { stdout, cause } = await runTrial(isolator, location, (hidden) => ({
    command: ['sh', '-c', TRIAL, 'trial', hidden],
  }))
  return stdout === 'isolated\n' ? undefined : cause
}

async function probeContainers(isolator: Isolator, location: string): Promise<string | undefined> {
  const { status, cause } = await runTrial(isolator, location, (imageRoot) => ({ command: ['none'], imageRoot }))
  return status === NOT_FOUND_STATUS ? undefined : `${isolator.name} cannot start containers (${cause})`
}

/**
 * Returns why `PROGRAM --version` fails if an isolated unit gets nothing but that file, or undefined if it works.
 * `location` is a directory for temporary files.
 */
export async function probeProgram(isolator: Isolator, location: string, program: string): Promise<string | undefined> {
  const path = `/run/roost-probe/${basename(program)}`
  const { status, cause } = await runTrial(isolator, location, () => ({
    command: ['env', '-i', `PATH=${helperPath()}`, 'HOME=/tmp', path, '--version'],
    file: { source: program, path },
  }))
  return status === 0 ? undefined : cause
}
