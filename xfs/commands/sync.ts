import { posix } from 'node:path'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { copyTimeText, readTextFile, type CopyTime } from '../../lib/terminal/index.ts'
import {
  compileFilter,
  displayName,
  Failures,
  TreeCopy,
  type Change,
  type CopyRules,
  type FileCopier,
  type FilterRule,
  type Placement,
  type Tree,
  type TreeEntry,
} from '../copy/index.ts'
import { below, databaseOfJournal, journalSuffixesOf, SNAPSHOTS_NAME, withoutSlash } from '../protocol/index.ts'
import { BandwidthLimit, type LimitOptions } from './bandwidth-limit.ts'
import { CopyEstimate } from './copy-estimate.ts'
import { countText, nameText, sizeText } from './format.ts'
import { parseGridPath } from './grid-path.ts'
import { moveNewerJournal } from './restored-journals.ts'
import { REPEAT_WITH_ARCHIVE, Tally } from './tally.ts'
import { Download, LocalTree, upload, volumeCopier, VolumeTree, withRoomCheck } from './trees/index.ts'

/** The size limit for the file of `--exclude-from`. */
const PATTERNS_BYTES_MAX = 1_048_576

export interface MirrorOptions extends LimitOptions {
  readonly delete?: true
  readonly force?: true
  readonly dryRun?: true
  readonly verbose?: true
  /** Copies permissions even if that widens access to existing entries of a volume. */
  readonly archive?: true
}

/** A filter option and its value. Their order on the command line matters. */
export type FilterOption = readonly [name: 'exclude' | 'include' | 'exclude-from', value: string]

export interface SyncOptions extends MirrorOptions {
  readonly checksum?: true
  readonly filters?: readonly FilterOption[]
}

/** Implements `roost fs sync`. Paths and options mean what they do for `rsync -aHS`. */
export async function sync(
  context: CommandContext,
  source: string,
  target: string,
  options: SyncOptions,
): Promise<void> {
  const estimate = options.dryRun && new CopyEstimate(context)
  const mirror = new Mirror(context, options, estimate)
  const isExcluded = compileFilter((await Promise.all((options.filters ?? []).map(rulesOf))).flat())
  const [from, to] = [sideOf(context, source), sideOf(context, target)]
  const copier = copierOf(from.tree, to.tree, mirror.rules.tally)
  const entry = await from.tree.require(from.path, { isLink: true })
  // A source that ends in a slash stands for its contents.
  const relative = /(^|\/)\.{0,2}$/.test(from.path) ? '' : entry.name
  if (entry.type === 'special') throw new RoostError('EINVAL', `${source} is a socket, pipe or device`)
  if (from.tree instanceof VolumeTree && to.tree instanceof VolumeTree && from.tree.volume === to.tree.volume) {
    const path = entry.type === 'directory' ? below(to.path, relative) : undefined
    const existing = path === undefined ? undefined : await to.tree.find(withoutSlash(path))
    if (path && ((await to.tree.contains(entry, path)) || (existing && (await to.tree.contains(existing, from.path)))))
      throw new RoostError('EINVAL', `${source} and ${target} overlap`, { hint: 'neither may be inside the other' })
  }
  if (relative === '' || !isExcluded(relative, entry.type === 'directory')) {
    const top = await place({ source: entry, relative }, to, options)
    const parts = to.tree instanceof LocalTree && entry.type === 'file' && !options.dryRun ? to.tree.parts : undefined
    await parts?.scanBeside(top.path)
    const comparison = options.checksum ? 'contents' : 'time'
    const rules: CopyRules = { ...mirror.rules, comparison, isExcluded }
    const placeAgain = async (): Promise<Placement[]> => [
      await place({ source: entry, relative }, to, { dryRun: true }),
    ]
    const isUpload = from.tree instanceof LocalTree
    const checked = isUpload && to.tree instanceof VolumeTree && withRoomCheck(copier, to.tree, rules, placeAgain)
    await new TreeCopy(checked || copier, rules).run(top)
    parts?.removeFor(top.path)
  }
  mirror.end(await estimate?.time(from.tree, to.tree))
}

/** Implements `roost fs snap restore`. It moves no data. */
export async function restoreSnapshot(
  context: CommandContext,
  { volume, name, paths }: { readonly volume: string; readonly name: string; readonly paths: readonly string[] },
  options: MirrorOptions,
): Promise<void> {
  if (/^\.{0,2}$|\//.test(name))
    throw new RoostError('USAGE', `invalid snapshot name ${JSON.stringify(name)}`, {
      hint: `\`roost fs snap ls ${volume}\` lists the snapshots`,
    })
  const mirror = new Mirror(context, options)
  const tree = new VolumeTree(context, volume)
  const root = `/${SNAPSHOTS_NAME}/${name}`
  const copier = volumeCopier(tree, tree, mirror.rules.tally)
  const saved = (path: string): Promise<TreeEntry> => tree.require(`${root}/${path}`, { isLink: true })
  const wanted = (paths.length > 0 ? paths : ['/']).map((text) =>
    posix.resolve('/', text.startsWith(`${volume}:`) ? text.slice(volume.length + 1) : text).slice(1),
  )
  for (const path of wanted) await saved(path)
  const restore = async (path: string): Promise<void> => {
    // Start at the first parent that is gone, so that it comes back with its permissions but without its other entries.
    let relative = ''
    let existing: TreeEntry | undefined
    for (const part of path.split('/')) {
      relative = relative === '' ? part : `${relative}/${part}`
      existing = await tree.find(`/${relative}`, { isLink: true })
      if (relative !== path && (await saved(relative)).type !== 'directory')
        throw new RoostError('ENOTDIR', `/${relative} is a link in the snapshot`, {
          hint: 'restore the path that it leads to',
        })
      if (existing?.type !== 'directory') break
    }
    const isExcluded = (other: string): boolean =>
      path !== '' && !`${other}/`.startsWith(`${path}/`) && !path.startsWith(`${other}/`)
    const journals: string[] = []
    const onExtraneous = (entry: TreeEntry): void => {
      if (!options.delete && databaseOfJournal(entry.path) !== undefined) journals.push(entry.path)
    }
    const rules: CopyRules = {
      ...mirror.rules,
      comparison: 'contents',
      isExtended: true,
      keepsJournals: true,
      isExcluded,
      onExtraneous,
    }
    const top = { source: await saved(relative), path: `/${relative}`, existing, relative }
    await new TreeCopy(copier, rules).run(top)
    for (const journal of journals) await moveNewerJournal(copier, { root, path: journal }, rules)
  }
  for (const path of wanted) {
    await restore(path)
    if ((await saved(path)).type !== 'file') continue
    for (const journal of journalSuffixesOf(path).map((suffix) => path + suffix)) {
      await moveNewerJournal(copier, { root, path: `/${journal}` }, mirror.rules)
      const isSaved = (await tree.find(`${root}/${journal}`, { isLink: true }))?.type === 'file'
      if (isSaved && !(await tree.find(`/${journal}`, { isLink: true }))) await restore(journal)
    }
  }
  mirror.end()
}

/** The rules and the report that `sync` and `snap restore` share. */
class Mirror {
  readonly rules: Omit<CopyRules, 'comparison'> & { readonly tally: Tally }
  readonly #output: CommandContext['output']
  readonly #estimate: CopyEstimate | undefined
  readonly #listsChanges: boolean
  readonly #counts: Record<Change, number> = { create: 0, update: 0, metadata: 0, delete: 0 }

  constructor(context: CommandContext, options: MirrorOptions, estimate?: CopyEstimate) {
    const { output } = context
    const tally = new Tally(output, BandwidthLimit.of(options, context))
    this.#estimate = estimate
    this.#output = output
    this.#listsChanges = options.verbose ?? options.dryRun ?? false
    this.rules = {
      replaces: options.delete || options.force ? 'trees' : 'entries',
      isMirror: true,
      widens: options.archive === true,
      deletes: options.delete === true,
      isDryRun: options.dryRun === true,
      onChange: (change, path, entry) => this.#report(change, path, entry),
      tally,
      failures: new Failures(tally),
    }
  }

  end(time?: CopyTime): void {
    const plannedBytes = this.#estimate?.bytes
    const { tally, failures, isDryRun } = this.rules
    const { create: createdCount, update, metadata, delete: deletedCount } = this.#counts
    const totals = { ...tally.totals, createdCount, updatedCount: update + metadata, deletedCount, isDryRun }
    tally.clear()
    this.#output[this.#listsChanges ? 'record' : 'document']({ ...totals, plannedBytes, estimatedMs: time?.ms })
    if (plannedBytes) this.#output.progress(`would copy ${sizeText(plannedBytes)}: ${copyTimeText(time)}`)
    const changes = `${createdCount} created, ${totals.updatedCount} updated, ${deletedCount} deleted`
    const outcome = isDryRun
      ? ' (dry run: nothing was changed)'
      : totals.bytes > 0
        ? `, ${sizeText(totals.bytes)} copied`
        : ''
    this.#output.progress(`checked ${countText(totals.filesCount, 'file')}: ${changes}${outcome}`)
    tally.reportStricter(REPEAT_WITH_ARCHIVE)
    failures.requireNone()
  }

  #report(change: Change, relative: string, entry: TreeEntry): void {
    const { type } = entry
    if (change === 'create' || change === 'update') this.#estimate?.add(entry)
    this.#counts[change]++
    if (!this.#listsChanges) return
    const path = displayName(relative) || '.'
    this.rules.tally.clear()
    this.#output.record({ change, path, type })
    this.#output.line(`${change.padEnd(8)} ${nameText(path)}${type === 'directory' ? '/' : ''}`)
  }
}

function sideOf(
  context: CommandContext,
  text: string,
): { readonly tree: LocalTree | VolumeTree; readonly path: string } {
  if (text === '' || /^(https?|sftp|file):\//.test(text))
    throw new RoostError('USAGE', `${JSON.stringify(text)} is neither a local path nor VOLUME:/PATH`, {
      hint: '`roost fs cp` copies to and from URLs',
    })
  const location = parseGridPath(text)
  return location
    ? { tree: new VolumeTree(context, location.volume), path: location.path }
    : { tree: new LocalTree(), path: text }
}

function copierOf(from: LocalTree | VolumeTree, to: LocalTree | VolumeTree, tally: Tally): FileCopier {
  if (from instanceof VolumeTree)
    return to instanceof VolumeTree ? volumeCopier(from, to, tally) : new Download(from, to, tally)
  if (to instanceof VolumeTree) return upload(from, to, tally)
  throw new RoostError('USAGE', 'neither the source nor the destination is in a volume', {
    hint: 'at least one of them must be VOLUME:/PATH; `roost fs ls` lists volumes',
  })
}

/** Finds the place of the source in the destination. Like rsync, creates only the last component of the destination. */
async function place(
  top: Pick<Placement, 'source' | 'relative'>,
  { tree, path: given }: { readonly tree: Tree; readonly path: string },
  { dryRun }: MirrorOptions,
): Promise<Placement> {
  const path = withoutSlash(given)
  const found = await tree.find(path)
  if (!found && !(await tree.find(posix.dirname(path))))
    throw new RoostError('ENOENT', `${tree.describe(posix.dirname(path))} does not exist`, {
      hint: 'create it first; sync creates only the last directory of the destination',
    })
  if (found?.type !== 'directory' && top.source.type !== 'directory' && path === given && found?.type !== 'special')
    return { ...top, path, existing: await tree.find(path, { isLink: true }) }
  if (found && found.type !== 'directory')
    throw new RoostError('ENOTDIR', `destination ${tree.describe(path)} is not a directory`)
  if (top.relative === '') return { ...top, path, existing: found, isNamed: true }
  if (!found && !dryRun) await tree.makeDirectory(path, 0o755)
  const inside = below(path, top.relative)
  return { ...top, path: inside, existing: await tree.find(inside, { isLink: true }) }
}

async function rulesOf([name, value]: FilterOption): Promise<FilterRule[]> {
  if (name !== 'exclude-from') return value === '' ? [] : [{ pattern: value, isExcluded: name === 'exclude' }]
  const lines = (await readTextFile(value, PATTERNS_BYTES_MAX)).split(/[\r\n]+/)
  return lines.filter((line) => /^[^#;]/.test(line)).map((pattern) => ({ pattern, isExcluded: true }))
}
