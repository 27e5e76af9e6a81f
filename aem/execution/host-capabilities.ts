import { mkdir } from 'node:fs/promises'
import type { Log, PluginCheck } from '../../overlay/contract/index.ts'
import { findCgroups, type CgroupDriver } from './cgroup/index.ts'
import { Images } from './images/index.ts'
import { findIsolation, type Isolator } from './isolation/index.ts'
import { Nursery } from './shim/index.ts'
import { findProcessCheckpointers } from './process-checkpointers.ts'
import type { UserIds } from './user-ids.ts'

/** The host's optional support for limiting, suspending, isolating and cleaning up units. */
export interface ExecutionMeans {
  readonly cgroups?: CgroupDriver | undefined
  /** Describes missing cgroup support. */
  readonly cgroupsLack?: string | undefined
  /** Starts units under the Perl shim, which catches orphaned processes even without a cgroup. */
  readonly nursery?: Nursery | undefined
  readonly isolator?: Isolator | undefined
  /** Why isolation is unavailable. */
  readonly isolationLacks?: string | undefined
  /** The image store, if containers are supported. */
  readonly images?: Images | undefined
  /** Why containers are unavailable. */
  readonly containersLack?: string | undefined
  /** The available process checkpoint tools. */
  readonly checkpointers?: readonly string[]
  /** Set for a root daemon: the member whose units run as root, and the user ids for all others. */
  readonly users?: { readonly self: string | undefined; readonly ids: UserIds } | undefined
}

export interface MeansPlaces {
  /** The directory for sandboxes. Created if missing. */
  readonly root: string
  /** The cache directory for unpacked images. */
  readonly images: string
  /** The directory of images that the node offers. */
  readonly offeredImages: string | undefined
}

/** Probes the host's capabilities and logs the result. */
export async function findMeans({ root, ...places }: MeansPlaces, log: Log): Promise<ExecutionMeans> {
  await mkdir(root, { recursive: true, mode: 0o700 })
  const [cgroups, isolation, nursery] = await Promise.all([findCgroups(), findIsolation(root), Nursery.open()])
  const { isolator, containersLack } = isolation
  const images =
    isolator && containersLack === undefined
      ? await Images.open({ root: places.images, offered: places.offeredImages, isolator })
      : undefined
  log.info(
    {
      cgroups: cgroups.driver === undefined ? 'none' : `v${cgroups.driver.version}`,
      ...(cgroups.driver && { bounds: [...cgroups.driver.powers] }),
      strays: nursery ? 'subreaper' : 'search',
      isolation: isolator?.name ?? 'none',
      containers: images !== undefined,
      lacks: [...cgroups.lacks, ...(containersLack === undefined ? [] : [containersLack])],
    },
    'detected host capabilities',
  )
  return {
    cgroups: cgroups.driver,
    cgroupsLack: cgroups.lacks.join('; ') || undefined,
    nursery,
    isolator,
    isolationLacks: isolation.lacks,
    images,
    containersLack,
    checkpointers: findProcessCheckpointers(),
  }
}

/** Returns a `roost doctor` warning, with a fix, for each missing capability. */
export function checkMeans(means: ExecutionMeans): readonly PluginCheck[] {
  const { cgroupsLack, nursery, isolator, isolationLacks, containersLack, users } = means
  const checks: PluginCheck[] = []
  const warn = (name: string, detail: string, hint: string): void =>
    void checks.push({ name, state: 'warning', detail, hint })
  if (cgroupsLack !== undefined)
    warn(
      'limits',
      `some job limits are not enforced: ${cgroupsLack}`,
      'see docs/guides/jobs.md for how limits are enforced',
    )
  if (!nursery) warn('strays', 'no subreaper: background processes may outlive their unit', 'install Perl')
  if (!isolator && users)
    warn(
      'members',
      `the daemon runs as root and rejects other members' units: ${isolationLacks}`,
      'install bubblewrap, or run the daemon as an ordinary user',
    )
  else if (!isolator)
    warn(
      'isolation',
      `jobs that need isolation or a container cannot run here: ${isolationLacks}`,
      'install bubblewrap and enable unprivileged user namespaces',
    )
  else if (containersLack !== undefined)
    warn('containers', `container jobs cannot run here: ${containersLack}`, 'install Perl and bubblewrap')
  return checks
}
