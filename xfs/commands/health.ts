import { setTimeout as sleep } from 'node:timers/promises'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { VolumeHealth, VolumeList, VolumeReport } from '../service/index.ts'
import { listDamaged, reportDamage, type VolumeDamage } from './damaged-files.ts'
import { countText, durationText, sizeText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { loadNodeNames, type NodeNamer } from './node-names.ts'
import { ProgressLine } from '../../lib/terminal/index.ts'
import { checkStores } from './store-checks.ts'
import { reachableVolumes, reportUnreachable } from './volume-list.ts'

const POLL_MS = 500

/** The routes that start a repair round. `tend` starts an ordinary one. */
type RepairRoute = 'tend' | 'rebalance'

interface CheckedVolume extends VolumeDamage {
  readonly volume: VolumeReport
}

/** Implements `roost fs health`: shows replica counts. With `--now`, starts a new check and waits for it. */
export async function health(
  context: CommandContext,
  volume: string | undefined,
  { now }: { readonly now?: true },
): Promise<void> {
  const { output } = context
  const { listing, healths } = await checkVolumes(context, volume, now && 'tend')
  output.document({ ...listing, volumes: healths.map(documentOf) })
  const nodeName = await loadNodeNames(context)
  for (const checked of healths) output.line(healthText(checked, nodeName))
  reportDamage(output, healths)
  reportUnreachable(output, listing)
}

/**
 * Implements `roost fs repair`, which creates missing replicas immediately, and `roost fs rebalance`, which also moves
 * badly placed ones.
 */
export async function repair(context: CommandContext, volume: string | undefined, route: RepairRoute): Promise<void> {
  const { output } = context
  const { listing, healths } = await checkVolumes(context, volume, route)
  output.document({ ...listing, volumes: healths.map(documentOf) })
  const nodeName = await loadNodeNames(context)
  for (const checked of healths) {
    const { repairedCount = 0, failedCount = 0 } = checked.health
    const failed = failedCount === 0 ? '' : `, ${failedCount} failed`
    output.line(`${checked.volume.name}: created ${countText(repairedCount, 'copy', 'copies')}${failed}`)
    output.line(healthText(checked, nodeName))
  }
  reportDamage(output, healths)
  reportUnreachable(output, listing)
  const incomplete = healths.filter((one) => (one.health.failedCount ?? 0) > 0).map((one) => one.volume.name)
  if (incomplete.length > 0)
    throw new RoostError('STORES_UNREACHABLE', `some copies could not be created for ${incomplete.join(', ')}`, {
      hint: 'check for nodes that are down or full with `roost fs df`, then try again',
    })
}

function documentOf({ name, health: found, damagedFiles }: CheckedVolume): object {
  return { name, ...found, ...(damagedFiles && { damagedFiles }) }
}

async function checkVolumes(
  context: CommandContext,
  volume: string | undefined,
  route: RepairRoute | undefined,
): Promise<{ readonly listing: VolumeList; readonly healths: readonly CheckedVolume[] }> {
  const grid = new GridFiles(context)
  const listing = volume === undefined ? await grid.volumes() : { volumes: [volume] }
  const healths = await Promise.all(
    reachableVolumes(listing).map(async (name) => {
      const report = await grid.get<VolumeReport>(`/volumes/${name}`)
      if (route === 'tend') await checkStores(context, name, { readsData: false })
      const found = await (route
        ? awaitNewHealth(context, name, route)
        : grid.get<VolumeHealth>(`/volumes/${name}/health`))
      return { name, volume: report, health: found, damagedFiles: await listDamaged(grid, name, found) }
    }),
  )
  return { listing, healths }
}

/** Starts a repair round and waits for the result of a round that began after the request. */
export async function awaitNewHealth(context: CommandContext, name: string, route: RepairRoute): Promise<VolumeHealth> {
  const grid = new GridFiles(context)
  const line = new ProgressLine(context.output)
  const { atMs } = await grid.send<{ atMs: number }>(name, 'POST', `/volumes/${name}/${route}`)
  const nodeName = await loadNodeNames(context)
  try {
    for (;;) {
      const found = await grid.get<VolumeHealth>(`/volumes/${name}/health`)
      const { repairing, fromMs = 0 } = found
      if (repairing) line.update(() => `${name}: ${repairingText(repairing, nodeName)}`)
      else if (fromMs >= atMs) return found
      await sleep(POLL_MS, undefined, { signal: context.signal })
    }
  } finally {
    line.end()
  }
}

function repairingText(
  { leftCount, leftBytes, leftMs, replaced }: NonNullable<VolumeHealth['repairing']>,
  nodeName: NodeNamer,
): string {
  const time = leftMs === undefined ? '' : `, about ${durationText(leftMs)}`
  const whose = replaced.length === 0 ? '' : `, replacing those on ${replaced.map(nodeName).join(', ')}`
  return `${countText(leftCount, 'copy', 'copies')} left to create (${sizeText(leftBytes)}${time})${whose}`
}

function healthText(
  { volume: { name, copiesCount, where }, health: found }: CheckedVolume,
  nodeName: NodeNamer,
): string {
  const { objectsCount, bytes = 0, byCopies = [], leavingCount = 0, atMs } = found
  if (objectsCount === undefined || atMs === undefined) return `${name}: not checked yet; wait a minute or use --now`
  const fewer = byCopies
    .slice(0, copiesCount)
    .flatMap((count, copies) => (count > 0 ? [`${countText(count, 'has', 'have')} ${copies}`] : []))
  const copies = countText(copiesCount, 'copy', 'copies')
  const state = fewer.length === 0 ? `all have ${copies}` : `${fewer.join(', ')} of ${copies}`
  const repairing = found.repairing ? `; ${repairingText(found.repairing, nodeName)}` : ''
  const leaving =
    leavingCount === 0
      ? ''
      : `; ${countText(leavingCount, 'copy', 'copies')} still on ${where ? 'excluded or ' : ''}draining nodes`
  const unavailableCount = (byCopies[0] ?? 0) - (found.damaged?.objectsCount ?? 0)
  const unavailable = unavailableCount > 0 ? `; ${unavailableCount} unavailable until a machine is back` : ''
  const asleep = found.asleepCount
    ? `; ${countText(found.asleepCount, 'has its', 'have their')} other copies on sleeping machines`
    : ''
  const single = found.singleCount ? `; ${countText(found.singleCount, 'is', 'are')} stored on one machine only` : ''
  const ageS = Math.max(0, Math.round((Date.now() - atMs) / 1_000))
  return `${name}: ${countText(objectsCount, 'object')}, ${sizeText(bytes)}; ${state}${unavailable}${asleep}${single}${leaving} (${ageS} s ago)${repairing}`
}
