import { statfs } from 'node:fs/promises'
import { isAbsolute } from 'node:path'
import type { Host, PluginCheck } from '../../overlay/contract/index.ts'
import { parseBytes, RoostError } from '../../overlay/index.ts'
import type { Losses } from '../protocol/index.ts'
import { Disks, DISKS_COUNT_MAX } from '../store/index.ts'
import type { DiskList } from './maintenance-schemas.ts'

/** The default store capacity, as a fraction of the total size of the data directory's disk. */
const SHARE = 0.5

/** Opens the configured disks, within the limits that the machine's owner has set. */
export async function openDisks(
  host: Host,
  losses: Losses,
  onLoss: () => void,
): Promise<{ readonly disks: Disks; readonly capacityBytes: number }> {
  const { dataDir, self: node, log, lending } = host
  const capacityBytes = host.isClient ? 0 : await capacityOf(host)
  const disks = await Disks.open({
    dataDir,
    node,
    log,
    runtime: host.runtime,
    directories: directoriesOf(host),
    limitBytes: () => Math.min(capacityBytes, lending?.storeBytesMax ?? Infinity),
    onLoss,
    onDamaged: ({ volume, hash }) => {
      log.warn({ volume, hash }, 'an object on this disk is missing or corrupt; requesting repair')
      losses.report({ volume, hash }).catch(() => {})
    },
  })
  if (lending)
    lending.store = {
      get capacityBytes() {
        if (capacityBytes < Infinity) return capacityBytes
        const sizes = new Map(disks.all.map(({ fileSystem }) => [fileSystem.device, fileSystem.totalBytes]))
        return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0)
      },
      get usedBytes() {
        return disks.store.usage.usedBytes
      },
    }
  return { disks, capacityBytes }
}

export function describeDisks({ all }: Disks): DiskList {
  return {
    disks: all.map(({ path, store, problem, options }) => ({
      path,
      state: problem ? 'failed' : options.isLeaving ? 'emptying' : 'ok',
      ...(store?.usage ?? { usedBytes: 0, freeBytes: 0, objectsCount: 0 }),
      ...(problem && { problem: { message: problem.message, hint: problem.hint } }),
    })),
  }
}

export function checkDisks({ all }: Disks): PluginCheck[] {
  return all.flatMap(({ path, problem, options }): PluginCheck[] => {
    if (problem) return [{ name: 'store', state: 'failed', detail: problem.message, hint: problem.hint }]
    const hint = 'keep it mounted until `roost fs disks` no longer lists it; the other disks need room for its data'
    return options.isLeaving ? [{ name: 'store', state: 'warning', detail: `${path} is being emptied`, hint }] : []
  })
}

function directoriesOf({ config: { disks } }: Host): readonly string[] | undefined {
  if (disks === undefined) return undefined
  const isPath = (path: unknown): path is string => typeof path === 'string' && isAbsolute(path)
  if (Array.isArray(disks) && disks.length > 0 && disks.length <= DISKS_COUNT_MAX && disks.every(isPath)) return disks
  throw new RoostError(
    'CONFIG_MALFORMED',
    `plugins.xfs.disks must be a list of 1 to ${DISKS_COUNT_MAX} absolute paths, such as [/mnt/a/roost, /mnt/b/roost]`,
  )
}

/** Returns the configured store capacity. With 0, this node stores no objects. */
async function capacityOf({ config, dataDir }: Host): Promise<number> {
  if (config['store'] === undefined) {
    if (config['disks'] !== undefined) return Infinity
    const { blocks, bsize } = await statfs(dataDir)
    return Math.floor(SHARE * blocks * bsize)
  }
  const bytes = parseBytes(config['store'])
  if (bytes !== undefined) return bytes
  throw new RoostError('CONFIG_MALFORMED', 'plugins.xfs.store must be a size such as 500GiB, or 0')
}
