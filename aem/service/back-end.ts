import { isAbsolute, join } from 'node:path'
import { z } from 'zod'
import type { Host } from '../../overlay/contract/index.ts'
import { parseBytes, RoostError } from '../../overlay/index.ts'
import {
  BATCH_SYSTEMS,
  BatchLauncher,
  BatchQueue,
  probeHost,
  LAUNCHER_OPTIONS,
  LocalLauncher,
  recogniseBatchSystem,
  Environments,
  type BackEnd,
  type BatchDependencies,
  type BatchSystem,
} from '../execution/index.ts'
import type { NodeIsolation } from './isolation/index.ts'
import type { ProcessLimits } from './lending/index.ts'

type Dependencies = Pick<
  BatchDependencies,
  | 'fetchInput'
  | 'cipher'
  | 'folders'
  | 'fetchSaved'
  | 'sandboxSource'
  | 'inheritResults'
  | 'files'
  | 'steps'
  | 'modules'
  | 'hostOf'
  | 'coresOf'
  | 'onExit'
>

/** Opens the back end that runs this node's units: the configured batch system, or else local processes. */
export async function openBackEnd(
  host: Host,
  isolation: NodeIsolation,
  { processLimits, ...dependencies }: Dependencies & { readonly processLimits?: ProcessLimits },
): Promise<BackEnd> {
  const { self, log, dataDir, config } = host
  if (config['batch'] !== undefined) {
    const { system, directory, ...target } = readBatch(config['batch'])
    const queue = new BatchQueue(batchSystem(system), target)
    const root = directory ?? join(dataDir, 'batch')
    const isolationProblem = `${queue.name} runs all units as the daemon's user, on hosts that the daemon cannot inspect`
    const capabilities = isolation.applyTo({ isolationProblem })
    const launcher = new BatchLauncher({ self, log, queue, gpus: host.gpus, root, capabilities, ...dependencies })
    await launcher.ready()
    return launcher
  }
  const root = join(dataDir, 'units')
  const probed = await probeHost(
    { root, images: join(dataDir, 'images'), offeredImages: imagesOf(host), privatePaths: isolation.privatePaths },
    log,
  )
  const capabilities = (await processLimits?.confine(probed)) ?? probed
  const serveJob: Host['serveJob'] = (path, job, connect) => host.serveJob(path, job, connect)
  // The daemon's user can log in and out while it runs.
  const isOwner = (member: string): boolean => member === host.trust.user
  const held = isolation.applyTo(capabilities)
  const bytesMax = environmentBytesOf(host)
  const cache = { root: join(dataDir, 'environments'), bytesMax }
  const environments =
    bytesMax === 0 ? undefined : await Environments.open({ ...cache, isOwner, capabilities, log, env: process.env })
  return new LocalLauncher(
    { self, isOwner, log, root, capabilities: held, environments, serveJob, ...dependencies },
    { ...LAUNCHER_OPTIONS, diskBytesMax: diskOf(host) },
  )
}

/** Reads `plugins.aem.disk`, the size limit for every sandbox. */
function diskOf({ config: { disk } }: Host): number | undefined {
  const bytes = disk === undefined ? undefined : parseBytes(disk)
  if (disk === undefined || bytes) return bytes
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.disk must be a size such as 20GiB')
}

/** Reads `plugins.aem.environments`, the size of the cache of built environments. 0 turns builds off. */
function environmentBytesOf({ config: { environments } }: Host): number | undefined {
  const bytes = environments === false ? 0 : parseBytes(environments)
  if (environments === undefined || bytes !== undefined) return bytes
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.environments must be a size such as 50GiB, or false')
}

function imagesOf({ config: { images } }: Host): string | undefined {
  if (images === undefined || (typeof images === 'string' && isAbsolute(images))) return images
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.images must be the absolute path of a directory')
}

const batchSchema = z.strictObject({
  system: z.enum(Object.keys(BATCH_SYSTEMS)).optional(),
  partition: z.string().optional(),
  account: z.string().optional(),
  /** Parent of the unit directories, visible to all cluster hosts. Default: inside the daemon's data directory. */
  directory: z.string().startsWith('/').optional(),
  options: z.array(z.string()).default([]),
})

/** Validates `plugins.aem.batch`. Throws `CONFIG_MALFORMED`. */
export function readBatch(value: unknown): z.infer<typeof batchSchema> {
  const read = batchSchema.safeParse(value)
  if (read.success) return read.data
  const { path, message } = read.error.issues[0]!
  throw new RoostError('CONFIG_MALFORMED', `${['plugins.aem.batch', ...path].join('.')}: ${message}`)
}

function batchSystem(name: string | undefined): BatchSystem {
  const system = name === undefined ? recogniseBatchSystem() : BATCH_SYSTEMS[name]
  if (system) return system
  const known = Object.keys(BATCH_SYSTEMS).join(', ')
  throw new RoostError(
    'CONFIG_MALFORMED',
    `plugins.aem.batch.system: no batch system found on the daemon's PATH; set it to one of ${known}`,
  )
}
