import { ask, durationText, sizeText, timeText } from '../../lib/terminal/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { RemovedList, RemovedVolume, VolumeReport } from '../service/index.ts'
import { GridFiles } from './grid-files.ts'

export interface RemovedOptions {
  readonly id?: string
}

const SPACE_TEXT = 'its space will be freed within an hour, or sooner if it is needed'

/** Implements `roost fs rm-volume`. Without `--yes`, the user confirms by typing the volume's name. */
export async function removeVolume(
  context: CommandContext,
  name: string,
  { yes }: { readonly yes?: true },
): Promise<void> {
  const grid = new GridFiles(context)
  const { id, usedBytes, inodesCount, trashMs } = await grid.get<VolumeReport>(`/volumes/${name}`)
  const content = `${sizeText(usedBytes)} in ${inodesCount - 1} files and directories`
  const question = `Volume ${name} contains ${content}. Type its name to ${trashMs ? 'remove it' : 'delete it permanently'}: `
  if (!yes && (await prompt(question, context.signal)) !== name)
    throw new RoostError('CANCELLED', `the name did not match; volume ${name} was not removed`)
  const path = `/volumes/${name}?${new URLSearchParams({ id })}`
  const { kept } = await grid.send<{ kept?: RemovedVolume }>(name, 'DELETE', path)
  await (kept ? renameKey(context, name, keyNameOf(id)) : context.keys.remove(name))
  context.output.document({ name, id, keptUntilMs: kept?.keptUntilMs })
  const fate = kept
    ? `\`roost fs restore-volume ${name}\` brings it back within ${durationText(kept.keptUntilMs - kept.removedMs)}`
    : SPACE_TEXT
  context.output.line(`removed volume ${name} (${content}); ${fate}`)
}

/** Implements `roost fs restore-volume`. Without a name, lists the volumes that can be restored. */
export async function restoreVolume(
  context: CommandContext,
  name: string | undefined,
  { id }: RemovedOptions,
): Promise<void> {
  if (name !== undefined) return context.output.document(await bringBack(context, name, id))
  if (id !== undefined) throw new RoostError('USAGE', '--id needs the name of the volume too')
  const list = await new GridFiles(context).send<RemovedList>('', 'GET', '/removed-volumes')
  const rows = list.volumes.map((one) => ({
    name: one.name,
    id: one.id,
    removed: timeText(one.removedMs),
    until: timeText(one.keptUntilMs),
    size: sizeText(one.usedBytes),
    trash: sizeText(one.trashBytes),
  }))
  if (rows.length > 0) context.output.table(rows, ['name', 'id', 'removed', 'until', 'size', 'trash'])
  if (list.unreachable.length > 0)
    throw new RoostError(
      'GROUP_UNREACHABLE',
      `the list may be incomplete: no answer for ${list.unreachable.join(', ')}`,
      {
        hint: 'start the nodes that are down (see `roost nodes`)',
        data: list,
      },
    )
  context.output.document(list)
  if (rows.length === 0) context.output.progress('you have no removed volumes')
}

/** Restores a removed volume, and its key if this machine has removed it. */
export async function bringBack(context: CommandContext, name: string, id?: string): Promise<RemovedVolume> {
  const restored = await new GridFiles(context).send<RemovedVolume>(name, 'POST', `/volumes/${name}/restore`, { id })
  context.output.line(`restored volume ${name}, which was removed at ${timeText(restored.removedMs)}`)
  await renameKey(context, keyNameOf(restored.id), name)
  return restored
}

/** Implements `roost fs purge-volume`. */
export async function purgeVolume(context: CommandContext, name: string, { id }: RemovedOptions): Promise<void> {
  const path = `/volumes/${name}/removed?${new URLSearchParams(id === undefined ? {} : { id })}`
  const purged = await new GridFiles(context).send<{ volumes: RemovedVolume[] }>(name, 'DELETE', path)
  context.output.document(purged)
  for (const volume of purged.volumes) {
    await context.keys.remove(keyNameOf(volume.id))
    context.output.line(`purged volume ${volume.id}; ${SPACE_TEXT}`)
  }
}

/** Returns the name under which a removed volume's key waits, out of the way of a new volume's. */
function keyNameOf(id: string): string {
  return `${id}.removed`
}

async function renameKey({ keys }: CommandContext, from: string, to: string): Promise<void> {
  const key = await keys.get(from)
  if (!key) return
  if (await keys.get(to))
    throw new RoostError(
      'CONFLICT',
      `the volume's key stays under the name ${from}, because you have another key for ${to}`,
      {
        hint: `back that up, run \`roost fs key ${to} --forget\`, and remove and restore the volume again`,
      },
    )
  await keys.add(to, key)
  await keys.remove(from)
}

async function prompt(question: string, signal: AbortSignal): Promise<string> {
  if (!process.stdin.isTTY)
    throw new RoostError('USAGE', 'cannot ask for confirmation because standard input is not a terminal', {
      hint: 'use --yes to remove the volume',
    })
  return ask(question, signal)
}
