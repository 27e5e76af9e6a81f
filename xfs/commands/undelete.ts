import { sizeText, timeText } from '../../lib/terminal/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { databaseOfJournal, posixError, type PosixCode, type Purged, type Undeleted } from '../protocol/index.ts'
import type { TrashPage } from '../service/index.ts'
import { countText, nameText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath, textOf, volumeOrPath, type GridPath } from './grid-path.ts'
import { parseRetentionMs } from './quantities.ts'
import { bringBack } from './volume-removal.ts'

const REFUSAL_TEXT = 'it would displace an entry that is not yours'
const JOURNAL_HINT = '; restore an SQLite journal by its own name before you open its database'

export interface UndeleteOptions {
  readonly list?: true
  readonly id?: number
  readonly since?: string
  readonly overwritten?: true
  readonly to?: string
}

/** Implements `roost fs undelete`. If the volume has been removed, it restores that first. */
export async function undelete(context: CommandContext, text: string, options: UndeleteOptions): Promise<void> {
  const location = volumeOrPath(text)
  const sinceMs =
    options.since === undefined ? undefined : Math.floor(Date.now() - parseRetentionMs(options.since, '--since'))
  if (options.list) return listTrash(context, location, sinceMs)
  if (Number.isNaN(options.id)) throw new RoostError('USAGE', '--id must be a number that --list shows')
  const { volume, path } = location
  const to = options.to === undefined ? undefined : gridPath(options.to)
  if (to && to.volume !== volume)
    throw new RoostError('EXDEV', `--to must be a path in volume ${volume}`, {
      hint: 'restore it there, and then move it',
    })
  const request = { path, id: options.id, sinceMs, includesOverwritten: options.overwritten, to: to?.path }
  const grid = new GridFiles(context)
  const send = (): Promise<Undeleted> => grid.send(volume, 'POST', `/volumes/${volume}/undelete`, request)
  const result = await send().catch(async (thrown: unknown) => {
    if (asRoostError(thrown).code !== 'VOLUME_NOT_FOUND') throw thrown
    const restored = await bringBack(context, volume).catch((refusal: unknown) => {
      throw asRoostError(refusal).code === 'VOLUME_NOT_FOUND' ? thrown : refusal
    })
    const isPlain = [options.id, options.since, options.overwritten, to].every((option) => option === undefined)
    return isPlain && (await hasContents(grid, location)) ? context.output.document({ volume: restored }) : send()
  })
  if (result) report(context, to ?? location, result, options)
}

/** Reports whether a path leads to anything but an empty directory. Removing a bucket empties it first. */
async function hasContents(grid: GridFiles, location: GridPath): Promise<boolean> {
  const entry = await grid.find(location, { isLink: true })
  return entry?.type === 'directory' ? !(await grid.names(location).next()).done : entry !== undefined
}

export interface PurgeOptions {
  readonly id?: number
  readonly recursive?: true
}

/** Implements `roost fs purge`. */
export async function purge(context: CommandContext, text: string, { id, recursive }: PurgeOptions): Promise<void> {
  if (Number.isNaN(id)) throw new RoostError('USAGE', '--id must be a number that `roost fs undelete --list` shows')
  const { volume, path } = gridPath(text)
  const request = { path, id, isRecursive: recursive }
  const result: Purged = await new GridFiles(context).send(volume, 'POST', `/volumes/${volume}/purge`, request)
  const { purgedCount, failures } = result
  context.output.line(`purged ${countText(purgedCount, 'entry', 'entries')} at ${nameText(textOf({ volume, path }))}`)
  const [first] = failures
  if (!first) return context.output.document(result)
  const { code, message } = posixError(first.code as PosixCode, nameText(textOf({ volume, path: first.path })))
  throw new RoostError(
    code,
    `cannot purge ${message}${failures.length > 1 ? `, and ${failures.length - 1} more` : ''}`,
    {
      hint: "only an entry's owner and the volume's owner can purge it",
      data: { purgedCount, failedCount: failures.length },
    },
  )
}

function report({ output }: CommandContext, location: GridPath, result: Undeleted, options: UndeleteOptions): void {
  const { restoredCount, narrowedCount, movedAside, failures, otherCount, mayBeIncomplete } = result
  const shown = (path: string): string => nameText(textOf({ ...location, path }))
  for (const { path, to } of movedAside) output.line(`kept the current ${shown(path)} as ${shown(to)}`)
  output.line(`restored ${countText(restoredCount, 'entry', 'entries')} at ${shown(location.path)}`)
  if (narrowedCount > 0)
    output.progress(
      `closed ${countText(narrowedCount, 'entry', 'entries')} that would have been open to more members than before; see \`roost fs access\``,
      'warning',
    )
  if (otherCount > 0) {
    const unrestored = options.overwritten
      ? ''
      : '; overwritten files keep their new contents unless you add --overwritten'
    output.progress(`the trash has ${countText(otherCount, 'other path')} there (see --list and --since)${unrestored}`)
  }
  if (mayBeIncomplete)
    output.progress('files may be missing: some that were deleted at about that time have left the trash', 'warning')
  const [first, ...others] = failures.map(({ path, code }) =>
    posixError(code as PosixCode, shown(path), code === 'EPERM' ? REFUSAL_TEXT : undefined),
  )
  if (!first) return output.document(result)
  for (const { message, code } of others) output.progress(`cannot restore ${message} (${code})`, 'warning')
  const hasJournal = failures.some(({ path }) => databaseOfJournal(path) !== undefined)
  throw new RoostError(first.code, `cannot restore ${first.message}`, {
    hint: hintFor(first.code, location.volume) + (hasJournal ? JOURNAL_HINT : ''),
    data: { restoredCount, failedCount: failures.length },
  })
}

function hintFor(code: string, volume: string): string {
  if (code === 'EDQUOT')
    return (
      `raise the quota with \`roost fs policy ${volume} --quota SIZE\`, or remove files, and try again; ` +
      'if you remove the current version, choose the earlier one with --list and --id'
    )
  if (code === 'EPERM') return 'restore a copy elsewhere with --to'
  if (code === 'EEXIST' || code === 'ENOTDIR') return 'move what is in the way, or choose a free path with --to'
  return 'remove the cause and try again; if you may only read the file, restore a copy elsewhere with --to'
}

async function listTrash(context: CommandContext, { volume, path }: GridPath, sinceMs = 0): Promise<void> {
  const grid = new GridFiles(context)
  const entries: TrashPage['entries'] = []
  for (let from: string | undefined = ''; from !== undefined;) {
    const page: TrashPage = await grid.send(
      volume,
      'GET',
      `/volumes/${volume}/trash?${new URLSearchParams({ path, from })}`,
    )
    entries.push(...page.entries.filter(({ atMs }) => atMs >= sinceMs))
    from = page.next
  }
  context.output.document({ entries })
  if (entries.length === 0) return context.output.progress(`the trash has nothing at ${volume}:${path}`)
  const rows = entries.map((entry) => ({
    id: String(entry.id),
    reason: entry.reason,
    time: timeText(entry.atMs),
    size: entry.type === 'file' ? sizeText(entry.sizeBytes) : entry.type,
    path: nameText(`${volume}:${entry.path}`),
  }))
  context.output.table(rows, ['id', 'reason', 'time', 'size', 'path'])
}
