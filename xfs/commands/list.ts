import { posix } from 'node:path'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, loadMemberNames, type MemberNames } from '../../overlay/index.ts'
import type { FileEntry } from '../service/index.ts'
import { expand, expandOne } from './expand.ts'
import { countText, modeText, nameText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath, nameOf, physicalTextOf, textOf, within, type GridPath } from './grid-path.ts'
import { loadNodeNames } from './node-names.ts'
import { clockText, durationText, printableLine, ProgressLine, sizeText, timeText } from '../../lib/terminal/index.ts'
import { walkTree } from './tree.ts'
import { reachableVolumes, reportUnreachable } from './volume-list.ts'

type Named = FileEntry & { readonly name: string }

/** Implements `roost fs ls`: lists directories, or all volumes if no path is given. */
export async function list(
  context: CommandContext,
  paths: readonly string[],
  { long }: { readonly long?: true },
): Promise<void> {
  const grid = new GridFiles(context)
  const { output } = context
  if (paths.length === 0) {
    const listing = await grid.volumes()
    const reachable = reachableVolumes(listing)
    output.document(listing)
    for (const name of listing.volumes) {
      const bucket = listing.buckets?.find(({ volume }) => volume === name)
      output.line(
        `${name}:${bucket ? ` (s3://${bucket.name})` : ''}${reachable.includes(name) ? '' : ' (unreachable)'}`,
      )
    }
    reportUnreachable(output, listing)
    // Dead nodes are eventually forgotten, so an empty listing never proves that no volume exists.
    if (listing.volumes.length === 0)
      output.progress('found no volumes on the reachable nodes; create one with `roost fs create NAME`')
    return
  }
  // Resolve all paths first, so that a wrong one fails the command before it prints anything.
  const listings = await Promise.all(paths.map((path) => listingOf(grid, path)))
  if (output.json) {
    const entries = async function* (): AsyncGenerator<Named & { readonly directory?: string }, void, void> {
      for (const { entries: some, directory } of listings)
        for await (const entry of some()) yield paths.length > 1 ? { ...entry, directory: textOf(directory) } : entry
    }
    if (output.list) return output.list('entries', entries())
    const all: Named[] = []
    for await (const entry of entries()) all.push(entry)
    return output.document({ entries: all })
  }
  for (const [at, listing] of listings.entries()) {
    if (paths.length > 1) output.line(`${at > 0 ? '\n' : ''}${nameText(textOf(listing.directory))}:`)
    await (long ? printLong(context, grid, listing) : printNames(context, grid, listing))
  }
}

interface Listing {
  /** What the names are relative to. */
  readonly directory: GridPath
  /** Whether the entries are all those of `directory`. */
  readonly isWhole: boolean
  readonly entries: () => AsyncGenerator<Named, void, void>
}

async function listingOf(grid: GridFiles, path: string): Promise<Listing> {
  const locations = await expand(grid, [path])
  // Multiple matches may be in different directories, so show their paths from the root.
  const location = locations.length === 1 ? locations[0]! : { ...locations[0]!, path: '/' }
  const found = await grid.lookup(location).catch((thrown: unknown) => {
    // A dangling or circular link is still listed.
    if (!['ENOENT', 'ELOOP'].includes(asRoostError(thrown).code)) throw thrown
    return grid.lookup(location, { isLink: true })
  })
  const entries = async function* (): AsyncGenerator<Named, void, void> {
    if (locations.length > 1)
      for (const one of locations) yield { name: one.path.slice(1), ...(await grid.lookup(one, { isLink: true })) }
    else if (found.type === 'directory') yield* grid.list(location)
    else yield { name: nameOf(location), ...found }
  }
  const directory = found.type === 'directory' ? location : { ...location, path: posix.dirname(location.path) }
  return { directory, isWhole: locations.length === 1 && found.type === 'directory', entries }
}

async function printNames({ output }: CommandContext, grid: GridFiles, listing: Listing): Promise<void> {
  if (!listing.isWhole) for await (const { name } of listing.entries()) output.line(nameText(name))
  else
    for await (const names of grid.names(listing.directory)) {
      output.line(names.map(nameText).join('\n'))
      await output.printed?.()
    }
}

async function printLong(context: CommandContext, grid: GridFiles, { directory, entries }: Listing): Promise<void> {
  const { output } = context
  const members = await loadMemberNames(context)
  const rows: Record<string, string | number>[] = []
  let isContinued = false
  for await (const entry of entries()) {
    if (rows.push(await row(grid, directory, entry, members)) < ROWS_COUNT_MAX) continue
    output.table(rows.splice(0), COLUMNS, { isContinued })
    isContinued = true
    await output.printed?.()
  }
  if (rows.length > 0) output.table(rows, COLUMNS, { isContinued })
}

/** The number of rows of a long listing that are aligned together, which bounds its memory. */
const ROWS_COUNT_MAX = 10_000
const COLUMNS = ['mode', 'links', 'owner', 'group', 'size', 'modified', 'name']

async function row(
  grid: GridFiles,
  directory: GridPath,
  entry: Named,
  members: MemberNames,
): Promise<Record<string, string | number>> {
  const linkTarget =
    entry.type === 'link' ? (await grid.lookup(within(directory, entry.name), { isLink: true })).target : undefined
  return {
    mode: modeText(entry) + (hasAcl(entry) ? '+' : ''),
    links: entry.linksCount,
    owner: members.short(entry.owner),
    group: entry.group ?? '-',
    size: entry.sizeBytes,
    modified: clockText(entry.modifiedMs, { hasSeconds: false }),
    name: nameText(linkTarget === undefined ? entry.name : `${entry.name} -> ${linkTarget}`),
  }
}

function hasAcl({ type, members = {}, defaults, ...listed }: FileEntry): boolean {
  return listed.hasAcl ?? (type === 'directory' && (defaults !== undefined || Object.keys(members).length > 0))
}

/** Implements `roost fs stat`. Does not follow a final symbolic link. */
export async function show(context: CommandContext, path: string): Promise<void> {
  const grid = new GridFiles(context)
  const location = await expandOne(grid, path)
  const entry = await grid.lookup(location, { isLink: true })
  const { output } = context
  output.document(entry)
  const members = await loadMemberNames(context)
  output.line(`${textOf(location)}: ${entry.type}${entry.target === undefined ? '' : ` to ${entry.target}`}`)
  output.line(`size      ${entry.sizeBytes} (${sizeText(entry.sizeBytes)})`)
  output.line(`mode      ${(entry.mode & 0o7777).toString(8).padStart(4, '0')} ${modeText(entry)}`)
  output.line(`owner     ${printableLine(members.full(entry.owner))}`)
  if (entry.group !== undefined) output.line(`group     ${entry.group}`)
  output.line(`links     ${entry.linksCount}`)
  output.line(`inode     ${entry.inode}, version ${entry.version}`)
  output.line(`modified  ${timeText(entry.modifiedMs)}`)
  output.line(`changed   ${timeText(entry.changedMs)}`)
  if (entry.archived)
    output.line(
      `archived  ${entry.archived === 'freed' ? 'and freed; `roost fs recall` brings it back' : 'and still on disk'}`,
    )
  if (entry.lifetimeMs !== undefined) output.line(`expires   in ${durationText(entry.lifetimeMs)}`)
  for (const { member, leftMs } of entry.pins ?? [])
    output.line(`pinned    for ${durationText(leftMs)} by ${members.full(member)}`)
  for (const [name, value] of Object.entries(entry.attributes ?? {})) output.line(printableLine(`${name}=${value}`))
}

/** Implements `roost fs du`. */
export async function usage(context: CommandContext, path: string): Promise<void> {
  const grid = new GridFiles(context)
  using line = new ProgressLine(context.output)
  let [bytes, filesCount] = [0, 0]
  for (const location of await expand(grid, [path]))
    for await (const { entry } of walkTree(grid, location, await grid.lookup(location))) {
      if (entry.type === 'directory') continue
      bytes += entry.sizeBytes
      filesCount++
      line.update(() => `${sizeText(bytes)} in ${filesCount} files so far`)
    }
  line.end()
  context.output.document({ path: textOf(gridPath(path)), bytes, filesCount })
  context.output.line(`${sizeText(bytes)} in ${countText(filesCount, 'file')}`)
}

/** Implements `roost fs where`: shows which nodes store each chunk of a file. */
export async function where(
  context: CommandContext,
  path: string,
  { pfn }: { readonly pfn?: true } = {},
): Promise<void> {
  const grid = new GridFiles(context)
  const location = await expandOne(grid, path)
  const { pieces } = await grid.where(location)
  const names =
    pfn && pieces.flatMap(({ hash, stores }) => stores.map((store) => physicalTextOf({ ...location, store, hash })))
  context.output.document({ pieces, names })
  const nodeName = await loadNodeNames(context)
  if (pieces.length === 0) context.output.progress('the file is empty, so no node stores data for it')
  else if (names) for (const name of names) context.output.line(name)
  else
    context.output.table(
      pieces.map(({ from, bytes, hash, stores }) => ({
        from,
        bytes,
        object: hash === '' ? 'zeros' : hash.slice(0, 12),
        stores: stores.map(nodeName).join(' '),
      })),
      ['from', 'bytes', 'object', 'stores'],
    )
}
