import { mkdir } from 'node:fs/promises'
import type { Log, ManagedPackages, PluginCheck } from '../../overlay/contract/index.ts'
import type { Attributes } from '../../overlay/index.ts'
import {
  CHECKPOINTERS_ATTRIBUTE,
  CONTAINERS_ATTRIBUTE,
  IMAGES_ATTRIBUTE,
  ISOLATION_ATTRIBUTE,
  USER_IDS_ATTRIBUTE,
  type UnitGpu,
  type UnitOrder,
} from '../protocol/index.ts'
import { findCgroups, type CgroupDriver } from './cgroup/index.ts'
import { Images } from './images/index.ts'
import {
  findIsolation,
  probeApptainer,
  type Apptainer,
  type Isolator,
  type Relay,
  type SharedMount,
  type UnitUser,
} from './isolation/index.ts'
import { findProcessCheckpointers } from './process-checkpointers.ts'
import { ForkServer } from './shim/index.ts'
import type { UserIds } from './user-ids.ts'
import type { CpuAffinity, GuestPriority } from './lending/index.ts'

/** The host's optional support for limiting, suspending, isolating and cleaning up units. */
export interface HostCapabilities {
  readonly cgroups?: CgroupDriver | undefined
  /** Keeps units on the processors that the machine lends. */
  readonly affinity?: CpuAffinity | undefined
  /** Makes other members' units yield to the machine's owner. */
  readonly priority?: GuestPriority | undefined
  /** Describes missing cgroup support. */
  readonly cgroupsProblem?: string | undefined
  /** Starts units under the Perl shim, which catches orphaned processes even without a cgroup. */
  readonly forkServer?: ForkServer | undefined
  readonly isolator?: Isolator | undefined
  /** Why isolation is unavailable. */
  readonly isolationProblem?: string | undefined
  /** Why isolated units cannot get a private network. */
  readonly relayProblem?: string | undefined
  /** What the machine's owner allows other members' units. If absent, only `users` confines them. */
  readonly rules?: OwnerRules
  /** The image store, if containers are supported. */
  readonly images?: Images | undefined
  /** Why containers are unavailable. */
  readonly containersProblem?: string | undefined
  /** How the machine's Apptainer fares in isolation, if it has both. */
  readonly apptainer?: Apptainer | undefined
  /** The available process checkpoint tools. */
  readonly checkpointers?: readonly string[]
  /** Set for a root daemon: the member whose units run as root, and the user ids for all others. */
  readonly users?: { readonly self: string | undefined; readonly ids: UserIds } | undefined
}

interface HostPaths {
  /** The directory for sandboxes. Created if missing. */
  readonly root: string
  /** The cache directory for unpacked images. */
  readonly images: string
  /** The directory of images that the node offers. */
  readonly offeredImages: string | undefined
  /** The real paths of directories that isolated units must not see. */
  readonly privatePaths?: readonly string[]
  /** The systemd scope to move to if needed. It must be unique to the node, and the same after a restart. */
  readonly scopeName?: string
}

/** Probes the host's capabilities and logs the result. */
export async function probeHost({ root, ...places }: HostPaths, log: Log): Promise<HostCapabilities> {
  await mkdir(root, { recursive: true, mode: 0o700 })
  // This may move the daemon to another cgroup, so it comes before the probes that start processes.
  const cgroups = await findCgroups(undefined, places.scopeName)
  const [isolation, forkServer] = await Promise.all([
    findIsolation(root, undefined, places.privatePaths),
    ForkServer.open(),
  ])
  const { isolator, containersProblem } = isolation
  const images =
    isolator && containersProblem === undefined
      ? await Images.open({ root: places.images, offered: places.offeredImages, isolator })
      : undefined
  const apptainer = isolator && (await probeApptainer(isolator, root, process.env['PATH'] ?? ''))
  log.info(
    {
      cgroups: cgroups.driver === undefined ? 'none' : `v${cgroups.driver.version}`,
      ...(cgroups.driver && { bounds: [...cgroups.driver.features] }),
      strays: forkServer ? 'subreaper' : 'search',
      isolation: isolator?.name ?? 'none',
      containers: images !== undefined,
      lacks: [...cgroups.missing, ...(containersProblem === undefined ? [] : [containersProblem])],
    },
    'detected host capabilities',
  )
  return {
    cgroups: cgroups.driver,
    cgroupsProblem: cgroups.missing.join('; ') || undefined,
    forkServer,
    isolator,
    isolationProblem: isolation.missing,
    relayProblem: isolation.relayProblem,
    images,
    containersProblem,
    apptainer,
    checkpointers: findProcessCheckpointers(),
  }
}

/** Returns a `roost doctor` warning, with a fix, for each missing capability. */
export function checkCapabilities(capabilities: HostCapabilities): readonly PluginCheck[] {
  const { cgroupsProblem, forkServer, isolator, isolationProblem, containersProblem, apptainer, users } = capabilities
  const checks: PluginCheck[] = []
  const warn = (name: string, detail: string, hint: string): void =>
    void checks.push({ name, state: 'warning', detail, hint })
  if (cgroupsProblem !== undefined)
    warn(
      'limits',
      `some job limits are not enforced: ${cgroupsProblem}`,
      'see docs/reference/jobs.md#enforcement-of-limits for how limits are enforced',
    )
  if (!forkServer) warn('strays', 'no subreaper: background processes may outlive their unit', 'install Perl')
  if (!isolator && users)
    warn(
      'members',
      `the daemon runs as root and rejects other members' units: ${isolationProblem}`,
      'install bubblewrap',
    )
  else if (!isolator)
    warn(
      'isolation',
      `jobs that need isolation or a container cannot run here: ${isolationProblem}`,
      'install bubblewrap and enable unprivileged user namespaces',
    )
  else if (containersProblem !== undefined)
    warn(
      'containers',
      `container jobs cannot run here: ${containersProblem}`,
      'fix that and restart the daemon; see docs/operations/lending.md#if-a-node-cannot-isolate',
    )
  if (apptainer?.kind === 'fails')
    warn(
      'apptainer',
      `Apptainer does not work in isolated jobs, so it is not advertised: ${apptainer.problem}`,
      'fix that and restart the daemon; see docs/guides/slurm.md#apptainer',
    )
  return checks
}

/** Returns the node attributes that advertise these capabilities. */
export function capabilityAttributes({ isolator, images, users, checkpointers = [] }: HostCapabilities): Attributes {
  return {
    ...(isolator && { [ISOLATION_ATTRIBUTE]: true }),
    ...(images && { [CONTAINERS_ATTRIBUTE]: true }),
    ...(images && images.names.length > 0 && { [IMAGES_ATTRIBUTE]: images.names }),
    ...(isolator && users && { [USER_IDS_ATTRIBUTE]: true }),
    ...(checkpointers.length > 0 && { [CHECKPOINTERS_ATTRIBUTE]: checkpointers }),
  }
}

/** The decisions of the machine's owner about other members' units. They can change while the daemon runs. */
export interface OwnerRules {
  /** Returns the reason why this node runs no units of a member, if there is one. */
  refusalFor(member: string): string | undefined
  /** Returns whether a member's units are isolated even if they do not ask for it. */
  isolates(member: string): boolean
  /** Returns the network of a unit whose member is isolated. */
  networkOf(order: UnitOrder): Relay | 'host' | 'none'
  /** Returns the private ranges that are open to isolated members, or undefined if all are. */
  allowedPrivate?(): readonly string[] | undefined
  /** Returns the proxy settings that every unit with a network gets. */
  proxyVariables?(): Readonly<Record<string, string>> | undefined
  /** Returns a member's name in the grid, if it is known. */
  nameOf?(member: string): string | undefined
  /** Returns a member's fixed local account, if there is one. */
  accountOf(member: string): UnitUser | undefined
  /** Returns the GPUs for a unit that selects GPU nodes with `where` but requests no GPU. */
  unallocatedGpusOf(order: UnitOrder): readonly UnitGpu[]
  mounts(): readonly SharedMount[]
  /** Returns the software that the node's fleet profile has installed for jobs. */
  packages?(): ManagedPackages | undefined
}
