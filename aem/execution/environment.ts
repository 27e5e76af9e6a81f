import type { ManagedPackages } from '../../overlay/contract/index.ts'
import type { PeerId } from '../../overlay/index.ts'
import { isInPlace, jobNumberOf, submittedIdOf, tasksPerNode, type UnitOrder } from '../protocol/index.ts'
import { submitDirectoryOf } from './folder-path/index.ts'
import { withGpuVariables } from './gpus/index.ts'
import { HOME_NAME, type Confinement, type UnitDirectory } from './unit-directory.ts'
import type { JobSecrets } from '../secrets/index.ts'
import { activate } from './environments/index.ts'
import { redirectVariables } from './results/index.ts'
import type { HostOf } from './peers.ts'
import { unlessOverridden } from './proxy-variables.ts'
import { unitRendezvous } from './rendezvous.ts'
import { shortTmpOf } from './short-tmp.ts'
import type { BuiltEnvironment } from './unit.ts'
import { userNameOf } from './user-account.ts'
import { commandsDirectoryOf, redirectsRoost } from './unit-commands.ts'

/** The conventional PATH for images that do not set one. */
const CONTAINER_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/**
 * The variables that size thread pools. MKL, OpenBLAS and PyTorch follow OpenMP's. Their own variables stay unset,
 * because they would override a script that exports `OMP_NUM_THREADS`.
 */
const THREAD_VARIABLES = ['OMP_NUM_THREADS', 'GOMAXPROCS', 'RAYON_NUM_THREADS', 'POLARS_MAX_THREADS']
/** Marks a worker of the Python executor, which divides the cores among its processes if `OMP_NUM_THREADS` is unset. */
const EXECUTOR_VARIABLE = 'PYTHON_WORKER_KEY'

export interface UnitLocation {
  readonly node: PeerId
  readonly directory: UnitDirectory
  readonly socketPath: string | undefined
  readonly confinement: Confinement | undefined
  readonly environment?: BuiltEnvironment | undefined
  /** The path of the member's cache directory, as the unit sees it. */
  readonly cachePath?: string | undefined
  readonly packages?: ManagedPackages | undefined
  /** The proxy settings that the machine's owner passes on. */
  readonly proxy?: Readonly<Record<string, string>> | undefined
  readonly secrets?: JobSecrets | undefined
  /** Absent in a batch system, whose units do not run at their nodes' addresses. */
  readonly hostOf?: HostOf | undefined
}

/**
 * Builds a unit's environment from defaults, the image, the job and roost's variables, in rising precedence. Only PATH,
 * TZ and USER come from the daemon, so that its secrets do not leak into jobs.
 */
export function unitEnvironment(
  order: UnitOrder,
  { node, directory, socketPath, confinement, secrets, environment, cachePath, packages, proxy, hostOf }: UnitLocation,
): Record<string, string> {
  const image = confinement?.image
  const own: Record<string, string> = { ...image?.env, ...secrets?.variables, ...order.env }
  const userName = own['USER'] ?? userNameOf(confinement)
  const saved = savedNumberOf(order)
  const home = homeOf(order, directory, confinement)
  // Any other home directory may already have a cache.
  const isHomeTemporary = !('HOME' in own) && home !== process.env['HOME']
  const { work, visibleWork } = directory
  const submitDirectory = submitDirectoryOf(order, visibleWork)
  const env = {
    PATH: image
      ? CONTAINER_PATH
      : [...(packages?.path ?? []), process.env['PATH'] ?? '/usr/local/bin:/usr/bin:/bin'].join(':'),
    ...(packages && { ROOST_PACKAGES: packages.directory }),
    ...(process.env['TZ'] !== undefined && { TZ: process.env['TZ'] }),
    HOME: home,
    ...(cachePath !== undefined && isHomeTemporary && { XDG_CACHE_HOME: cachePath }),
    TMPDIR: confinement ? '/tmp' : shortTmpOf(directory),
    LANG: 'C.UTF-8',
    SHELL: '/bin/sh',
    USER: userName,
    LOGNAME: userName,
    PYTHONUNBUFFERED: '1',
    ...(!(EXECUTOR_VARIABLE in own) && threadVariables(order)),
    ...(hostOf && unitRendezvous(order, hostOf, own)),
    ...(confinement?.hasNetwork !== false && unlessOverridden(proxy, own)),
    ...own,
    ROOST_JOB: order.jobId,
    ROOST_JOB_NAME: order.name,
    ROOST_UNIT: order.unitId,
    ROOST_INDEX: String(order.index),
    ROOST_COUNT: String(order.count),
    ...(order.array && {
      ROOST_ARRAY_INDEX: String(order.array.index),
      ROOST_ARRAY_COUNT: String(order.array.count),
    }),
    ROOST_ATTEMPT: String(order.attempt),
    ...(saved !== undefined && { ROOST_CHECKPOINT: String(saved) }),
    ...(order.checkpoint && { ROOST_SAVED: `${confinement ? '/tmp' : directory.tmp}/${SAVED_NAME}` }),
    ROOST_CORES: String(order.cores),
    ROOST_NODE: node,
    ROOST_NODES: order.peers.filter((_, index) => !order.absent?.includes(index)).join(' '),
    ROOST_PEERS: directory.peers.peers,
    ROOST_HOSTFILE: directory.peers.hosts,
    // Outside a PID namespace, this variable tells the unit's processes from all others.
    ROOST_SANDBOX: confinement ? visibleWork : work,
    ...(visibleWork !== work && { PWD: visibleWork }),
    ...(cachePath !== undefined && { ROOST_CACHE: cachePath }),
    ...redirectVariables(order),
    ...(order.folder && { ROOST_FOLDER: visibleFolderOf(order, directory) }),
    ...((order.folder ?? order.tasks) && { ROOST_JOB_NUMBER: String(jobNumberOf(submittedIdOf(order.jobId))) }),
    ...(submitDirectory !== undefined && { ROOST_SUBMIT_DIR: submitDirectory }),
    ...(socketPath !== undefined && { ROOST_SOCKET: socketPath }),
  }
  const complete = withGpuVariables(
    activate(env, environment && relocated(environment, directory), { ...secrets?.variables, ...order.env }),
    order,
    confinement,
  )
  if (!order.submitsJobs || (order.isChild && socketPath === undefined)) return complete
  return {
    ...complete,
    ...(redirectsRoost({ order, confinement }) && { ROOST_SUBMITS_AS: order.owner }),
    PATH: `${commandsDirectoryOf(directory)}:${complete['PATH']}`,
  }
}

/** Makes an environment import the project's own code from where the unit sees it. */
function relocated(environment: BuiltEnvironment, { work, visibleWork }: UnitDirectory): BuiltEnvironment {
  const PYTHONPATH = environment.variables['PYTHONPATH']?.replaceAll(work, () => visibleWork)
  if (PYTHONPATH === undefined || visibleWork.includes(':')) return environment
  return { ...environment, variables: { ...environment.variables, PYTHONPATH } }
}

/** Sizes thread pools to the cores of a unit, or of each of its tasks. Returns nothing if the job requested no cores. */
function threadVariables({ cores, requestsOneCore, tasks, count }: UnitOrder): Record<string, string> {
  if (cores === 1 && !requestsOneCore && (tasks?.cores ?? tasks?.count ?? tasks?.perNode) === undefined) return {}
  const [tasksCount = 1] = tasks ? tasksPerNode(tasks, count) : []
  const threadsCount = tasks?.cores ?? Math.max(1, Math.floor(cores / tasksCount))
  return Object.fromEntries(THREAD_VARIABLES.map((name) => [name, String(threadsCount)]))
}

/** Returns the directory that holds a unit's files: its sandbox, or the submit directory if it runs in place. */
export function folderOf({ folder }: UnitOrder, { work }: Pick<UnitDirectory, 'work'>): string {
  return (isInPlace(folder) && folder?.directory) || work
}

/** Returns the path at which a unit sees the directory that holds its files. */
export function visibleFolderOf(order: UnitOrder, { visibleWork }: UnitDirectory): string {
  return folderOf(order, { work: visibleWork })
}

/** The file in a unit's temporary directory to which each rank may append a line once it has saved its state. */
export const SAVED_NAME = '.roost-saved'

/** Returns a unit's home directory. It is outside the user's folder, which programs would fill with their caches. */
function homeOf({ folder }: UnitOrder, directory: UnitDirectory, confinement: Confinement | undefined): string {
  if (!folder?.here) return directory.work
  return (
    (isInPlace(folder) && !confinement && process.env['HOME']) || `${confinement ? '/tmp' : directory.tmp}/${HOME_NAME}`
  )
}

/** Returns the number of the checkpoint that a unit starts from, which may belong to another job. */
export function savedNumberOf({ saved, checkpoint }: UnitOrder): number | undefined {
  return saved?.checkpoint ?? checkpoint?.from?.checkpoint
}
