import { setTimeout as sleep } from 'node:timers/promises'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { VolumeHealth, VolumeList, VolumeReport } from '../service/index.ts'
import { countText, durationText, shortId, sizeText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { ProgressLine } from './progress-line.ts'
import { reachableVolumes, reportUnreachable } from './volume-list.ts'

const POLL_MS = 500

/** Routes that have a new round begin. */
type Occasion = 'tend' | 'rebalance'

interface Looked {
  readonly volume: VolumeReport
  readonly health: VolumeHealth
}

/** `roost fs health`: how many copies everything has; with `--now` it is looked anew, and waited for. */
export async function health(
  context: CommandContext,
  volume: string | undefined,
  { now }: { readonly now?: true },
): Promise<void> {
  const { output } = context
  const { listing, healths } = await lookAt(context, volume, now && 'tend')
  output.document({ ...listing, volumes: healths.map(({ volume: { name }, health: found }) => ({ name, ...found })) })
  for (const looked of healths) output.line(healthText(looked))
  reportUnreachable(output, listing)
}

/** `roost fs repair`: makes copies that are missing now, and not when it is their turn; `roost fs rebalance` those too that had better be elsewhere. */
export async function repair(context: CommandContext, volume: string | undefined, occasion: Occasion): Promise<void> {
  const { output } = context
  const { listing, healths } = await lookAt(context, volume, occasion)
  output.document({ ...listing, volumes: healths.map(({ volume: { name }, health: found }) => ({ name, ...found })) })
  for (const looked of healths) {
    const { repairedCount = 0, failedCount = 0 } = looked.health
    const failed = failedCount === 0 ? '' : `, ${failedCount} could not be`
    output.line(`${looked.volume.name}: ${countText(repairedCount, 'copy was', 'copies were')} made${failed}`)
    output.line(healthText(looked))
  }
  reportUnreachable(output, listing)
  const incomplete = healths.filter((one) => (one.health.failedCount ?? 0) > 0).map((one) => one.volume.name)
  if (incomplete.length > 0)
    throw new RoostError('STORES_UNREACHABLE', `some copies could not be created for ${incomplete.join(', ')}`, {
      hint: 'check for nodes that are down or full with `roost fs df`, then try again',
    })
}

async function lookAt(
  context: CommandContext,
  volume: string | undefined,
  occasion: Occasion | undefined,
): Promise<{ readonly listing: VolumeList; readonly healths: readonly Looked[] }> {
  const grid = new GridFiles(context)
  const listing = volume === undefined ? await grid.volumes() : { volumes: [volume] }
  const healths = await Promise.all(
    reachableVolumes(listing).map(async (name) => ({
      volume: await grid.ask<VolumeReport>(`/volumes/${name}`),
      health: await (occasion ? newHealth(context, name, occasion) : grid.ask<VolumeHealth>(`/volumes/${name}/health`)),
    })),
  )
  return { listing, healths }
}

/** Of a look that began after now. */
async function newHealth(context: CommandContext, name: string, occasion: Occasion): Promise<VolumeHealth> {
  const grid = new GridFiles(context)
  const line = new ProgressLine(context.output)
  const { atMs } = await grid.send<{ atMs: number }>(name, 'POST', `/volumes/${name}/${occasion}`)
  try {
    for (;;) {
      const found = await grid.ask<VolumeHealth>(`/volumes/${name}/health`)
      const { repairing, fromMs = 0 } = found
      if (repairing) line.say(() => `${name}: ${repairingText(repairing)}`)
      else if (fromMs >= atMs) return found
      await sleep(POLL_MS, undefined, { signal: context.signal })
    }
  } finally {
    line.end()
  }
}

function repairingText({ leftCount, leftBytes, leftMs, replaced }: NonNullable<VolumeHealth['repairing']>): string {
  const time = leftMs === undefined ? '' : `, about ${durationText(leftMs)}`
  const whose = replaced.length === 0 ? '' : `, for those of ${replaced.map(shortId).join(' ')}`
  return `${countText(leftCount, 'copy is', 'copies are')} still to be made (${sizeText(leftBytes)}${time})${whose}`
}

function healthText({ volume: { name, copiesCount }, health: found }: Looked): string {
  const { objectsCount, bytes = 0, byCopies = [], leavingCount = 0, atMs } = found
  if (objectsCount === undefined || atMs === undefined) return `${name}: nobody has looked yet; that takes a minute`
  const fewer = byCopies
    .slice(0, copiesCount)
    .flatMap((count, copies) => (count > 0 ? [`${countText(count, 'has', 'have')} ${copies}`] : []))
  const copies = countText(copiesCount, 'copy', 'copies')
  const state = fewer.length === 0 ? `all have ${copies}` : `${fewer.join(', ')} of ${copies}`
  const repairing = found.repairing ? `; ${repairingText(found.repairing)}` : ''
  const leaving = leavingCount === 0 ? '' : `; ${leavingCount} copies are still on nodes that are to give them up`
  const ageS = Math.max(0, Math.round((Date.now() - atMs) / 1_000))
  return `${name}: ${countText(objectsCount, 'object')}, ${sizeText(bytes)}; ${state}${leaving} (${ageS} s ago)${repairing}`
}
