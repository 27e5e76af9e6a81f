import type { PluginCheck } from '../../overlay/contract/index.ts'
import type { Repair, Stores, Volumes } from '../protocol/index.ts'

/** The number of copies that a volume gets by default in a grid with enough stores. */
const COPIES_ADVISED = 3

/**
 * Warns about volumes with fewer copies than the grid could hold, among those whose catalog is on this node, unless
 * their owner is known to have chosen that number.
 */
export async function checkVolumes(volumes: Volumes, repair: Repair, stores: Stores): Promise<PluginCheck[]> {
  const local = volumes
    .hosted()
    .flatMap(({ volume: { name }, catalog: { volume } }) => (volume ? { ...volume, name } : []))
  const mayGrow = local.some(({ copiesCount, goal }) => copiesCount < (goal?.copiesCount ?? COPIES_ADVISED))
  if (mayGrow) await stores.renew()
  const possibleCount = mayGrow ? Math.min(COPIES_ADVISED, (await stores.offers()).length) : 0
  const checks: PluginCheck[] = []
  for (const { id, name, copiesCount, goal } of local) {
    const warn = (detail: string, hint: string): number =>
      checks.push({ name: `volume ${name}`, state: 'warning', detail, hint })
    const copies = `${copiesCount} ${copiesCount === 1 ? 'copy' : 'copies'}`
    if (copiesCount < Math.min(possibleCount, goal?.copiesCount ?? COPIES_ADVISED))
      warn(
        `keeps ${copies}, but the grid could hold ${possibleCount}`,
        `its owner can run \`roost fs policy ${name} --copies ${possibleCount}\``,
      )
    // Only the leader's survey is current.
    const health = volumes.of(name).group?.role === 'leader' ? repair.health(id) : undefined
    const lackingCount = health?.byCopies.slice(0, copiesCount).reduce((sum, count) => sum + count, 0) ?? 0
    if (lackingCount > 0)
      warn(
        `${lackingCount} of ${health?.objectsCount} objects have fewer than ${copies}`,
        `see \`roost fs health ${name}\`; start the machines that are down, or add one`,
      )
  }
  return checks
}
