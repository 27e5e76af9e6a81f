import { printableLine } from '../../lib/terminal/index.ts'
import type { CommandContext, PluginCheck } from '../../overlay/contract/index.ts'
import { asRoostError, EXIT, RoostError } from '../../overlay/index.ts'
import { SNAPSHOTS_NAME } from '../protocol/index.ts'
import type { VolumeHealth } from '../service/index.ts'
import { countText } from './format.ts'
import { GridFiles } from './grid-files.ts'

/** The most paths that a line of `roost doctor` names. */
const NAMED_COUNT_MAX = 5

export interface VolumeDamage {
  readonly name: string
  readonly health: VolumeHealth
  readonly damagedFiles: readonly string[] | undefined
}

/** Returns the paths of the damaged files that the user may list, or undefined if the volume has no damage. */
export async function listDamaged(
  grid: GridFiles,
  volume: string,
  { damaged }: VolumeHealth,
): Promise<string[] | undefined> {
  if (!damaged) return undefined
  const [tops, paths]: [string[], string[]] = [['/'], []]
  if (damaged.snapshotFilesCount > 0) {
    const pages = await readVisible(grid.names({ volume, path: `/${SNAPSHOTS_NAME}` }))
    tops.push(...pages.flat().map((name) => `/${SNAPSHOTS_NAME}/${name}/`))
  }
  for (const top of tops)
    for (const { found } of await readVisible(grid.search({ volume, path: top }, 'roost_damaged')))
      paths.push(...found.map(({ path }) => top + path))
  return paths
}

/** Reads all pages of a listing, unless it is closed to the user or has just been deleted. */
async function readVisible<Page>(listing: AsyncIterable<Page>): Promise<Page[]> {
  const pages: Page[] = []
  try {
    for await (const page of listing) pages.push(page)
  } catch (thrown) {
    const { code, exitCode } = asRoostError(thrown)
    if (exitCode !== EXIT.denied && code !== 'ENOENT') throw thrown
  }
  return pages
}

/** Counts the damaged files. The listing is current, while the health dates from the last repair round. */
function countDamaged({ damaged }: VolumeHealth, listed: readonly string[]): number {
  return Math.max(listed.length, damaged ? damaged.filesCount + damaged.snapshotFilesCount : 0)
}

/** Prints the damaged files, and throws if there are any. */
export function reportDamage(output: CommandContext['output'], volumes: readonly VolumeDamage[]): void {
  const problems: string[] = []
  for (const { name, health, damagedFiles = [] } of volumes) {
    if (!health.damaged) continue
    for (const path of damagedFiles) output.line(`damaged: ${name}:${printableLine(path)}`)
    const count = countDamaged(health, damagedFiles)
    const hidden = count > damagedFiles.length ? `, of which you can list ${damagedFiles.length}` : ''
    problems.push(`volume ${name} has ${countText(count, 'damaged file')}${hidden}`)
  }
  if (problems.length > 0)
    throw new RoostError('OBJECT_CORRUPT', problems.join('; '), {
      hint: 'if `roost doctor --grid` shows a missing disk, mount it; otherwise write each file again from a good copy, or remove it',
    })
}

/** Adds paths to the daemon's check of a damaged volume. Any member may read that check, so it has none. */
export async function nameDamaged(context: CommandContext, check: PluginCheck): Promise<string | undefined> {
  const volume = /^volume (\S+)$/.exec(check.name)?.[1]
  if (volume === undefined) return undefined
  const grid = new GridFiles(context)
  const health = await grid.get<VolumeHealth>(`/volumes/${volume}/health`)
  const paths = await listDamaged(grid, volume, health)
  if (!paths?.length) return undefined
  return `${countText(countDamaged(health, paths), 'file is', 'files are')} damaged: ${paths.slice(0, NAMED_COUNT_MAX).join(', ')}${paths.length > NAMED_COUNT_MAX ? ', ...' : ''}`
}
