import { mkdir } from 'node:fs/promises'
import type { Log, PluginCheck } from '../../overlay/contract/index.ts'
import { findCgroups, type CgroupDriver } from './cgroup/index.ts'
import { Images } from './images/index.ts'
import { findIsolation, type Isolator } from './isolation/index.ts'
import { Nursery } from './shim/index.ts'
import { findProcessCheckpointers } from './process-checkpointers.ts'
import type { UserIds } from './user-ids.ts'

/** What this machine gives to bound units, to stop them, to keep them apart and to find what they leave behind. None of it is needed to run them. */
export interface ExecutionMeans {
  readonly cgroups?: CgroupDriver | undefined
  /** Why there are none, or what they do not bound, in words. */
  readonly cgroupsLack?: string | undefined
  /** What begins units, and has those that are in no control group lose nothing that they leave behind. */
  readonly nursery?: Nursery | undefined
  readonly isolator?: Isolator | undefined
  /** Why there is no isolator, in words. */
  readonly isolationLacks?: string | undefined
  /** Where units can run in containers. */
  readonly images?: Images | undefined
  /** Why they cannot, in words. */
  readonly containersLack?: string | undefined
  /** Names of programs that save processes. */
  readonly checkpointers?: readonly string[]
  /** Where the daemon is root: whose units run as root too, and whom others' may run as. */
  readonly users?: { readonly self: string | undefined; readonly ids: UserIds } | undefined
}

export interface MeansPlaces {
  /** Where the sandboxes are; made if missing. */
  readonly root: string
  /** Where unpacked images are kept. */
  readonly images: string
  /** Where those are that the node offers. */
  readonly offeredImages: string | undefined
}

/** Looks what works here, by trying it, and says once in the log what is found and what is not. */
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
    'how units are held',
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

/** What `roost doctor` says of all that is missing: what that costs, and how it is had. Warnings, since units run without. */
export function checkMeans(means: ExecutionMeans): readonly PluginCheck[] {
  const { cgroupsLack, nursery, isolator, isolationLacks, containersLack, users } = means
  const checks: PluginCheck[] = []
  const warn = (name: string, detail: string, hint: string): void =>
    void checks.push({ name, state: 'warning', detail, hint })
  if (cgroupsLack !== undefined)
    warn('limits', `not all limits of units are held: ${cgroupsLack}`, 'docs/jobs.md says how they are, under "Limits"')
  if (!nursery) warn('strays', 'no subreaper: a process that a unit leaves behind may get away', 'install Perl')
  if (!isolator && users)
    warn(
      'members',
      `the daemon is root, and refuses the units of other members: ${isolationLacks}`,
      'install bubblewrap, or run the daemon as an ordinary user',
    )
  else if (!isolator)
    warn(
      'isolation',
      `jobs that ask for isolation or a container do not run here: ${isolationLacks}`,
      'install bubblewrap, and let users make name spaces',
    )
  else if (containersLack !== undefined)
    warn('containers', `jobs in containers do not run here: ${containersLack}`, 'install Perl and bubblewrap')
  return checks
}
