import { join } from 'node:path'
import { holdSpareSpace } from '../../lib/common/disk/index.ts'
import type { Host } from '../../overlay/contract/index.ts'
import {
  probeHost,
  LAUNCHER_OPTIONS,
  loadKerberos,
  LocalLauncher,
  Environments,
  type BackEnd,
  type KerberosTickets,
  type LauncherDependencies,
} from '../execution/index.ts'
import { withoutSlurmCommands } from '../slurm/index.ts'
import type { Dependencies } from './batch-back-end.ts'
import type { NodeIsolation } from './isolation/index.ts'
import type { ProcessLimits } from './lending/index.ts'
import type { JobSettings } from './settings.ts'

/** Creates a back end. If it has `ready`, that resolves once it knows its capacity. */
export type CreateBackEnd = (
  dependencies: Dependencies & Pick<LauncherDependencies, 'answerParent' | 'findPeerPort' | 'gpuLoads'>,
) => BackEnd & { ready?(): Promise<void> }

/** Probes what will run this node's units: the configured batch system, or else local processes. */
export async function prepareBackEnd(
  host: Host,
  { backEnd, sandboxBytesMax }: JobSettings,
  { isolation, processLimits }: { readonly isolation: NodeIsolation; readonly processLimits: ProcessLimits },
): Promise<CreateBackEnd> {
  const { self, log, dataDir } = host
  // If the daemon took roost's own sbatch for a cluster's, it would submit its units back to the grid.
  if (process.env['PATH']) process.env['PATH'] = withoutSlurmCommands(process.env['PATH'])
  if (backEnd.kind === 'batch') {
    const { prepareBatchBackEnd } = await import('./batch-back-end.ts')
    return prepareBatchBackEnd(host, isolation, backEnd.batch)
  }
  const root = join(dataDir, 'units')
  const probed = await probeHost(
    {
      root,
      images: join(dataDir, 'images'),
      offeredImages: backEnd.images,
      privatePaths: isolation.privatePaths,
      scopeName: `roost-${self.slice(-12)}.scope`,
    },
    log,
  )
  // This includes an Apptainer that is installed later, which isolated units are not prepared for.
  if (probed.isolator && probed.apptainer?.kind !== 'works') host.withholdSoftware?.('apptainer')
  const capabilities = await processLimits.confine(probed, backEnd)
  const serveJob: Host['serveJob'] = (...given) => host.serveJob(...given)
  // The daemon's user can log in and out while it runs.
  const isOwner = (member: string): boolean => member === host.trust.user
  const held = isolation.applyTo(capabilities)
  const bytesMax = backEnd.environmentBytesMax
  const cache = { root: join(dataDir, 'environments'), bytesMax }
  const environments =
    bytesMax === 0
      ? undefined
      : await Environments.open({ ...cache, isOwner, capabilities: held, log, env: process.env })
  const kerberos = await openKerberos(host, isolation)
  return (dependencies) =>
    new LocalLauncher(
      {
        self,
        isOwner,
        log,
        root,
        capabilities: held,
        environments,
        kerberos,
        caches: { root: join(dataDir, 'caches'), bytesMax: backEnd.cacheBytesMax ?? sandboxBytesMax },
        serveJob,
        holdSpareSpace: () => holdSpareSpace(join(dataDir, '../..')),
        allowsMounts: backEnd.allowsMounts,
        ...dependencies,
      },
      { ...LAUNCHER_OPTIONS, diskBytesMax: sandboxBytesMax, unusedGpuMs: backEnd.unusedGpuMs },
    )
}

async function openKerberos(host: Host, isolation: NodeIsolation): Promise<KerberosTickets | undefined> {
  if (!isolation.kerberos) return undefined
  return (await loadKerberos()).KerberosTickets.open({
    host,
    settings: isolation.kerberos,
    scratch: join(host.dataDir, 'kerberos'),
    keytabProblem: (member, keytab) => isolation.keytabProblem(member, keytab),
  })
}
