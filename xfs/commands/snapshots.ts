import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { durationText, sizeText, timeText } from '../../lib/terminal/index.ts'
import { SCHEDULE_MS_MIN, SCHEDULED_COUNT_MAX } from '../protocol/index.ts'
import type { SnapshotList, VolumeReport } from '../service/index.ts'
import { GridFiles } from './grid-files.ts'
import { parseRetentionMs } from './quantities.ts'

export interface ScheduleOptions {
  readonly every?: string
  readonly keep?: number
}

/** Implements `roost fs snap create`. */
export async function makeSnapshot(context: CommandContext, volume: string, name: string): Promise<void> {
  await new GridFiles(context).send(volume, 'POST', `/volumes/${volume}/snapshots`, { name })
  context.output.document({ volume, name, path: pathOf(volume, name) })
  context.output.line(`created snapshot ${pathOf(volume, name)}`)
}

/** Implements `roost fs snap ls`. Lists the newest snapshot first. */
export async function listSnapshots(context: CommandContext, volume: string): Promise<void> {
  const { output } = context
  const { snapshots } = await new GridFiles(context).send<SnapshotList>(volume, 'GET', `/volumes/${volume}/snapshots`)
  output.document({ snapshots })
  if (snapshots.length === 0) output.progress(`no snapshots; create one with \`roost fs snap create ${volume} NAME\``)
  else
    output.table(
      snapshots.map(({ name, atMs, usedBytes, inodesCount }) => ({
        created: timeText(atMs),
        size: sizeText(usedBytes),
        files: inodesCount,
        path: pathOf(volume, name),
      })),
      ['created', 'size', 'files', 'path'],
    )
}

/** Implements `roost fs snap rm`. */
export async function removeSnapshot(context: CommandContext, volume: string, name: string): Promise<void> {
  await new GridFiles(context).send(volume, 'DELETE', `/volumes/${volume}/snapshots/${encodeURIComponent(name)}`)
  context.output.document({ volume, name })
  context.output.line(
    `removed snapshot ${pathOf(volume, name)}; its space will be freed within a few hours, or sooner if it is needed`,
  )
}

/** Implements `roost fs snap schedule`. */
export async function scheduleSnapshots(
  context: CommandContext,
  volume: string,
  options: ScheduleOptions,
): Promise<void> {
  const grid = new GridFiles(context)
  let { schedule } = await grid.get<VolumeReport>(`/volumes/${volume}`)
  if ((options.every ?? options.keep) !== undefined) {
    const wanted = changedSchedule(schedule, options)
    schedule = (await grid.send<VolumeReport>(volume, 'PATCH', `/volumes/${volume}`, { schedule: wanted })).schedule
  }
  context.output.document({ volume, schedule: schedule ?? null })
  context.output.line(
    schedule
      ? `${volume}: a snapshot every ${durationText(schedule.everyMs)} if files have changed, keeping the newest ${schedule.keptCount}`
      : `${volume}: no scheduled snapshots`,
  )
}

function changedSchedule(
  before: VolumeReport['schedule'],
  { every, keep }: ScheduleOptions,
): VolumeReport['schedule'] | null {
  if (every === 'off' && keep !== undefined) throw new RoostError('USAGE', '--keep cannot be used with --every off')
  if (every === 'off') return null
  const everyMs = every === undefined ? before?.everyMs : parseRetentionMs(every, '--every')
  const keptCount = keep ?? before?.keptCount
  if (everyMs === undefined || keptCount === undefined)
    throw new RoostError('USAGE', 'a new schedule needs both --every and --keep', {
      hint: 'for example, --every 1h --keep 48',
    })
  if (everyMs < SCHEDULE_MS_MIN)
    throw new RoostError('USAGE', `--every must be at least ${durationText(SCHEDULE_MS_MIN)}`)
  if (!(keptCount >= 1 && keptCount <= SCHEDULED_COUNT_MAX))
    throw new RoostError('USAGE', `--keep must be a whole number from 1 to ${SCHEDULED_COUNT_MAX}`)
  return { everyMs, keptCount }
}

function pathOf(volume: string, name: string): string {
  return `${volume}:/.snap/${name}`
}
