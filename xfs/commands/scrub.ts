import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { VolumeHealth } from '../service/index.ts'
import { listDamaged, reportDamage } from './damaged-files.ts'
import { countText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { awaitNewHealth } from './health.ts'
import { checkStores } from './store-checks.ts'

/** Implements `roost fs scrub`: every store verifies its objects of a volume, and damaged ones are repaired. */
export async function scrub(context: CommandContext, name: string): Promise<void> {
  const grid = new GridFiles(context)
  const { output } = context
  const { stores, silentCount } = await checkStores(context, name, { readsData: true })
  const hasFound = stores.some(({ damagedCount }) => damagedCount > 0)
  const before = await grid.get<VolumeHealth>(`/volumes/${name}/health`)
  const health = hasFound || before.damaged ? await awaitNewHealth(context, name, 'tend') : before
  const damagedFiles = await listDamaged(grid, name, health)
  output.document({ name, stores, damaged: health.damaged, damagedFiles })
  output.table(
    stores.map(({ node, objectsCount, damagedCount, error = '' }) => ({
      node,
      objects: objectsCount,
      damaged: damagedCount,
      error,
    })),
    ['node', 'objects', 'damaged', 'error'],
  )
  reportDamage(output, [{ name, health, damagedFiles }])
  if (hasFound && health.failedCount)
    throw new RoostError(
      'STORES_UNREACHABLE',
      `${countText(health.failedCount, 'copy', 'copies')} of volume ${name} could not be restored yet`,
      {
        hint: 'check for nodes that are down or full with `roost fs df`; repair goes on in the background',
      },
    )
  if (hasFound) output.progress('no file is damaged: the bad copies were restored, or belong to deleted files')
  const missed = stores.filter(({ error }) => error !== undefined).map(({ node }) => node)
  if (missed.length === 0 && silentCount === 0) return
  const which = missed.join(', ') || `${countText(silentCount, 'node')} that did not answer`
  throw new RoostError('STORES_UNREACHABLE', `volume ${name} was not scrubbed on ${which}`, {
    hint: 'run the command again once `roost nodes` shows these nodes as alive',
  })
}
