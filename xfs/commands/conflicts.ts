import { isUtf8 } from 'node:buffer'
import { createTwoFilesPatch, FILE_HEADERS_ONLY } from 'diff'
import { sizeText, timeText } from '../../lib/terminal/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, loadMemberNames, RoostError, shellWord } from '../../overlay/index.ts'
import { below, withoutSlash, type ConflictChoice } from '../protocol/index.ts'
import type { ConflictList, ListedConflict } from '../service/index.ts'
import { nameText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { textOf, volumeOrPath, type GridPath } from './grid-path.ts'

/** Larger files, and texts with more changed lines, are not compared. The search takes time quadratic in the latter. */
const DIFF_BYTES_MAX = 1_048_576
const EDITS_COUNT_MAX = 2_000

export interface ConflictOptions {
  readonly id?: string
  readonly keep?: ConflictChoice
}

interface VolumeConflict extends ListedConflict {
  readonly volume: string
}

/** Implements `roost fs conflicts`. */
export async function conflicts(
  context: CommandContext,
  text: string | undefined,
  { id, keep }: ConflictOptions,
): Promise<void> {
  const grid = new GridFiles(context)
  if (text === undefined) {
    if (id ?? keep) throw new RoostError('USAGE', '--id and --keep need a volume or a path')
    return list(context, await inAllVolumes(context, grid))
  }
  const location = volumeOrPath(text)
  const path = withoutSlash(location.path)
  const within = await inPath(grid, { ...location, path })
  const named = within.filter((one) =>
    id ? one.id === id : path !== '/' && [one.path, one.other?.path].includes(path),
  )
  const hint = `list the conflicts with \`roost fs conflicts ${location.volume}\`, and choose one by its path or with --id`
  if (id && named.length === 0)
    throw new RoostError('ESTALE', `conflict ${id} has changed since it was listed, or is resolved`, { hint })
  if (!keep) return named.length > 0 ? show(context, grid, named) : list(context, within)
  // Keeping both discards nothing, so it may cover a whole directory.
  const chosen = keep === 'both' && named.length === 0 ? within : named
  if (chosen.length === 0) throw new RoostError('ENOENT', `${textOf(location)} has no conflict`, { hint })
  if (chosen.length > 1 && keep !== 'both')
    throw new RoostError('USAGE', `${textOf(location)} has several conflicts`, { hint })
  for (const one of chosen) {
    await grid.send(one.volume, 'POST', `/volumes/${one.volume}/conflicts/${one.id}`, { keep })
    const loser = { current: one.other, other: one.current, both: undefined }[keep]
    const rest = loser && `; \`roost fs undelete ${pathText(one, loser.path)} --to PATH\` brings back the other version`
    context.output.line(`resolved ${pathText(one)}${rest ?? ''}`)
  }
  context.output.document({ keep, resolved: chosen })
}

async function inPath(grid: GridFiles, { volume, path: top }: GridPath): Promise<VolumeConflict[]> {
  const reply = await grid.send<ConflictList>(volume, 'GET', `/volumes/${volume}/conflicts`)
  return reply.conflicts
    .filter(({ path, other }) => path === top || other?.path === top || path.startsWith(below(top, '')))
    .map((one) => ({ volume, ...one }))
}

async function inAllVolumes({ output }: CommandContext, grid: GridFiles): Promise<VolumeConflict[]> {
  const { volumes } = await grid.volumes()
  const lists = volumes.map((volume) =>
    inPath(grid, { volume, path: '/' }).catch((thrown: unknown) => {
      output.progress(`cannot list the conflicts of volume ${volume}: ${asRoostError(thrown).message}`, 'warning')
      return []
    }),
  )
  return (await Promise.all(lists)).flat()
}

async function list(context: CommandContext, all: readonly VolumeConflict[]): Promise<void> {
  const { output } = context
  output.document({ conflicts: all })
  if (all.length === 0) return output.progress('there are no conflicts')
  const names = await loadMemberNames(context)
  const rows = all.map((one) => ({
    id: one.id,
    kind: one.kind,
    time: timeText(one.atMs),
    machine: one.machine,
    members: one.members.map(names.short).join(', '),
    path: pathText(one),
  }))
  output.table(rows, ['id', 'kind', 'time', 'machine', 'members', 'path'])
  output.progress('compare the versions of one with `roost fs conflicts PATH`')
}

async function show(context: CommandContext, grid: GridFiles, named: readonly VolumeConflict[]): Promise<void> {
  const { output } = context
  output.document({ conflicts: named })
  if (output.json) return
  const names = await loadMemberNames(context)
  for (const one of named) {
    output.line(`${pathText(one)}: ${one.description}`)
    const rows = (['current', 'other'] as const).flatMap((version) => {
      const entry = one[version]
      if (!entry) return []
      const size = entry.type === 'file' ? sizeText(entry.sizeBytes) : entry.type
      return {
        version,
        author: names.short(entry.author),
        time: timeText(entry.modifiedMs),
        size,
        path: pathText(one, entry.path),
      }
    })
    output.table(rows, ['version', 'author', 'time', 'size', 'path'])
    try {
      for (const line of await diffOf(grid, one)) output.line(line)
    } catch (thrown) {
      output.progress(`cannot compare the versions: ${asRoostError(thrown).message}`, 'warning')
    }
    const removal = !one.other && one.choices.includes('other') ? '; `other` removes it' : ''
    output.progress(
      `resolve it with \`roost fs conflicts ${shellWord(one.volume)} --id ${one.id} --keep ${one.choices.join('|')}\`${removal}`,
    )
  }
}

/** Returns a unified diff from the current version to the other, if both are small texts. */
async function diffOf(grid: GridFiles, { volume, current, other }: VolumeConflict): Promise<string[]> {
  if (current?.type !== 'file' || other?.type !== 'file') return []
  if (Math.max(current.sizeBytes, other.sizeBytes) > DIFF_BYTES_MAX) return ['the files are too large to compare']
  const read = async (path: string): Promise<Buffer> =>
    Buffer.from(await (await grid.readPart({ volume, path }, { from: 0, until: DIFF_BYTES_MAX })).arrayBuffer())
  const [before, after] = await Promise.all([read(current.path), read(other.path)])
  if ([before, after].some((bytes) => bytes.includes(0) || !isUtf8(bytes))) return ['the files are not text']
  const options = { maxEditLength: EDITS_COUNT_MAX, headerOptions: FILE_HEADERS_ONLY }
  const patch = createTwoFilesPatch('current', 'other', String(before), String(after), undefined, undefined, options)
  return patch?.trimEnd().split('\n') ?? ['the texts are too different to compare']
}

function pathText(conflict: VolumeConflict, path = conflict.path): string {
  return nameText(textOf({ volume: conflict.volume, path }))
}
