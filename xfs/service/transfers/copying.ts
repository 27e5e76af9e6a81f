import { RoostError } from '../../../overlay/index.ts'
import { Failures, TreeCopy, type FileCopier, type TreeEntry } from '../../copy/index.ts'
import { MovedTree } from './moved-tree.ts'
import { createdEntry, SiteTree, UNKNOWN } from './site-tree.ts'
import { requireOrdinary, VolumeSite, WebSite, type Site } from './sites/index.ts'

/** One end of a copy: a site and a path on it. */
export interface Endpoint {
  readonly site: Site
  readonly path: string
  /** The location as shown in messages. */
  readonly displayName: string
}

/** Receives the progress of a copy. */
export interface Progress {
  /** Reports the total size of a single-file copy, if it is known. */
  size(bytes: number | undefined): void
  bytes(count: number): void
  file(): void
  /** Reports a special file that was skipped. */
  skip(path: string): void
  /** Reports that a file reached only one store of its volume. */
  readonly singleCopy?: () => void
}

export interface CopyOptions {
  readonly isRecursive: boolean
  /** Removes each source file once it is copied, unless it has changed, and finally the directories that have become empty. */
  readonly isMove: boolean
  /** Between volumes, also copies owners, groups, attributes and ACLs. A move always does. */
  readonly isArchive?: boolean
  /** Whether an earlier attempt may have left directories that do not have their permissions yet. */
  readonly isResumed?: boolean
  /** Lets a file or link replace a directory that is not empty. */
  readonly isForced: boolean
  /** Whether the destination's name was taken from the source. If so, a link with that name is replaced. */
  readonly isNameDerived: boolean
  /** The path on the destination for partial files. */
  readonly temporaryPath: string
  readonly progress: Progress
  readonly signal: AbortSignal
}

/** Copies a file or a directory tree. Each file is written atomically. Entries that fail are reported at the end. */
export async function copy(from: Endpoint, to: Endpoint, options: CopyOptions): Promise<void> {
  const { signal, progress, isRecursive, isMove, isArchive = false, isResumed = false, isForced } = options
  const ends = [from.displayName, to.displayName] as const
  const trees = {
    from: isMove ? new MovedTree(from.site, signal, ends) : new SiteTree(from.site, signal),
    to: new SiteTree(to.site, signal),
  }
  // Moving a link moves the link itself, and must not empty its target.
  const source = await trees.from.find(from.path, { isLink: isMove })
  if (!source) throw new RoostError('ENOENT', `${from.displayName} does not exist`)
  requireOrdinary(source, from.displayName)
  if (source.type === 'directory' && !isRecursive && !isMove)
    throw new RoostError('EISDIR', `${from.displayName} is a directory`)

  const isExtended = (isMove || isArchive) && from.site instanceof VolumeSite && to.site instanceof VolumeSite
  const failures = new Failures()
  const copying = new TreeCopy(siteCopier(trees, { ...options, isExtended, isSingleFile: source.type === 'file' }), {
    comparison: 'nothing',
    replaces: isForced ? 'trees' : 'entries',
    isMove,
    isExtended,
    isMirror: isExtended,
    widens: isExtended && (isArchive || isResumed),
    // A web server cannot say which files it has.
    keepsJournals: to.site instanceof WebSite,
    failures,
    // A transfer's record has no place for warnings.
    tally: { ...progress, warn: (text) => failures.add('', new RoostError('TRANSFER_FAILED', text)) },
  })
  const isNamed = !options.isNameDerived
  const existing = await findReplaced(trees.to, to.path, source, isNamed)
  await copying.run({ source, path: to.path, existing, relative: '', isNamed })
  failures.requireNone({ keepsCode: true })
}

/** Looks up what the top of a copy replaces. Returns undefined if the source is simply written to the path. */
async function findReplaced(
  to: SiteTree,
  path: string,
  source: TreeEntry,
  isNamed: boolean,
): Promise<TreeEntry | undefined> {
  if (isNamed && source.type === 'link') return undefined
  const existing = await to.find(path, { isLink: !isNamed })
  // A download brings no mode to set afterwards, so it must not make a read-only file writable.
  const isDownload = source.type === 'file' && source.modifiedMs === UNKNOWN
  return existing && isDownload && (isNamed || (await to.canOverwrite(existing))) ? undefined : existing
}

function siteCopier(
  { from, to }: Readonly<Record<'from' | 'to', SiteTree>>,
  options: CopyOptions & { readonly isExtended: boolean; readonly isSingleFile: boolean },
): FileCopier {
  const { signal, progress, temporaryPath } = options
  let hasLeftover = false
  return {
    from,
    to,
    concurrency: to.site.concurrency,
    async inspect(source) {
      signal.throwIfAborted()
      if (from instanceof MovedTree && source.type !== 'directory') await from.remember(source)
      const isLink = source.type === 'link'
      const extended = !(from.site instanceof VolumeSite && to.site instanceof VolumeSite)
        ? undefined
        : options.isExtended
          ? await to.site.adoptMetadata(from.site, source.path, { isLink, isAlone: options.isSingleFile })
          : source.type === 'directory' && (await accessListsOf(from.site, source.path))
      const linksCount = to.site.makeHardLink && source.type === 'file' ? source.linksCount : 1
      return from.withTarget({ ...source, ...extended, linksCount })
    },
    async copy(source, path, mode) {
      // The temporary file of a failed write would pass its mode on to this file.
      if (hasLeftover) await to.site.discard(temporaryPath)
      const { sizeBytes, bytes } = await from.site.open(source.path, signal)
      if (options.isSingleFile) progress.size(sizeBytes)
      hasLeftover = true
      await to.site.write(path, counted(bytes, options), {
        mode,
        sizeBytes,
        temporaryPath,
        signal,
        onSingleCopy: progress.singleCopy,
      })
      hasLeftover = false
      return createdEntry(path, 'file')
    },
  }
}

/** Looks up the ACLs of a directory, which listings leave out. */
async function accessListsOf(site: Site, path: string): Promise<Pick<TreeEntry, 'members' | 'defaults'>> {
  const { members, defaults } = (await site.lookup(path)) ?? {}
  return { members, defaults }
}

async function* counted(
  bytes: AsyncIterable<Uint8Array>,
  { progress, signal }: CopyOptions,
): AsyncGenerator<Uint8Array, void, void> {
  for await (const some of bytes) {
    signal.throwIfAborted()
    yield some
    progress.bytes(some.length)
  }
}
