import { isAbsolute, join } from 'node:path'
import type { Host } from '../../overlay/contract/index.ts'
import { parseBytes, RoostError } from '../../overlay/index.ts'
import {
  probeHost,
  LAUNCHER_OPTIONS,
  LocalLauncher,
  Environments,
  type BackEnd,
  type SetupDependencies,
} from '../execution/index.ts'
import { withoutSlurmCommands } from '../slurm/index.ts'
import type { Dependencies } from './batch-back-end.ts'
import type { NodeIsolation } from './isolation/index.ts'
import type { ProcessLimits } from './lending/index.ts'
import { diskOf } from './settings.ts'

/** Opens the back end that runs this node's units: the configured batch system, or else local processes. */
export async function openBackEnd(
  host: Host,
  isolation: NodeIsolation,
  {
    processLimits,
    ...dependencies
  }: Dependencies & Pick<SetupDependencies, 'answerParent'> & { readonly processLimits?: ProcessLimits },
): Promise<BackEnd> {
  const { self, log, dataDir, config } = host
  // If the daemon took roost's own sbatch for a cluster's, it would submit its units back to the grid.
  if (process.env['PATH']) process.env['PATH'] = withoutSlurmCommands(process.env['PATH'])
  if (config['batch'] !== undefined) {
    const { openBatchBackEnd } = await import('./batch-back-end.ts')
    return openBatchBackEnd(host, isolation, dependencies)
  }
  const root = join(dataDir, 'units')
  const probed = await probeHost(
    {
      root,
      images: join(dataDir, 'images'),
      offeredImages: imagesOf(host),
      privatePaths: isolation.privatePaths,
      scopeName: `roost-${self.slice(-12)}.scope`,
    },
    log,
  )
  const capabilities = (await processLimits?.confine(probed)) ?? probed
  const serveJob: Host['serveJob'] = (...given) => host.serveJob(...given)
  // The daemon's user can log in and out while it runs.
  const isOwner = (member: string): boolean => member === host.trust.user
  const held = isolation.applyTo(capabilities)
  const bytesMax = cacheBytesOf(host, 'environments')
  const cache = { root: join(dataDir, 'environments'), bytesMax }
  const environments =
    bytesMax === 0 ? undefined : await Environments.open({ ...cache, isOwner, capabilities, log, env: process.env })
  return new LocalLauncher(
    {
      self,
      isOwner,
      log,
      root,
      capabilities: held,
      environments,
      caches: { root: join(dataDir, 'caches'), bytesMax: cacheBytesOf(host, 'caches') ?? diskOf(host) },
      serveJob,
      allowsMounts: allowsMounts(host),
      ...dependencies,
    },
    { ...LAUNCHER_OPTIONS, diskBytesMax: diskOf(host) },
  )
}

/** Reads the size of the cache of built environments, or of members' cache directories. 0 turns them off. */
function cacheBytesOf({ config }: Host, name: 'environments' | 'caches'): number | undefined {
  const bytes = config[name] === false ? 0 : parseBytes(config[name])
  if (config[name] === undefined || bytes !== undefined) return bytes
  throw new RoostError('CONFIG_MALFORMED', `plugins.aem.${name} must be a size such as 50GiB, or false`)
}

/** Reads `plugins.aem.mounts`. */
function allowsMounts({ config: { mounts = true } }: Host): boolean {
  if (typeof mounts === 'boolean') return mounts
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.mounts must be true or false')
}

function imagesOf({ config: { images } }: Host): string | undefined {
  if (images === undefined || (typeof images === 'string' && isAbsolute(images))) return images
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.images must be the absolute path of a directory')
}
