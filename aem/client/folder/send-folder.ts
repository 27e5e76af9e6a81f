import { existsSync, realpathSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, resolve } from 'node:path'
import { encode } from 'cborg'
import { asRoostError, free, RoostError } from '../../../overlay/index.ts'
import {
  ask,
  barText,
  copyTimeText,
  estimateCopy,
  fetchLinks,
  ProgressLine,
  sizeText,
} from '../../../lib/terminal/index.ts'
import { isWithin } from '../../data/disk/index.ts'
import {
  HashCache,
  LocalSnapshot,
  repositoryOf,
  type LocalInput,
  type Selection,
  type SettledSelection,
} from '../../data/folders/scan/index.ts'
import {
  CONTENT_DEFINED_BYTES_MAX,
  parentOf,
  remoteSink,
  SEND_FOLDER_ACTION,
  transfer,
  UNCUT_BYTES_MAX,
  type Chunking,
} from '../../data/folders/index.ts'
import { mergeFields, outlineOf, type JobFields, type Snapshot } from '../../protocol/index.ts'
import { leftOutNotes } from '../left-out.ts'
import { callDaemon, type FolderContext, type FolderJob } from './folder-job.ts'
import { inPlaceFields, mountedFields } from './in-place.ts'
import { writeProvenance } from './fetched-files.ts'
import { contentDigestOf, inputsOf, journalOf, selectFolder, selectJobFiles } from './job-files.ts'

/** How much new content a submit directory may have before the user is asked. */
const UNASKED_BYTES_MAX = 1024 ** 3
/** How much of other elements' inputs an average element may get before `--own-input` is suggested. */
const UNNEEDED_BYTES_MAX = 16 * 1024 ** 2
/** How many names a note lists. */
const NAMES_COUNT_MAX = 5

/** Above this much content to hash, the user is asked first, instead of waiting to learn how much of it is new. */
const UNASKED_HASH_BYTES_MAX = 8 * UNASKED_BYTES_MAX
/** How many snapshots are tried if files change during the upload. */
const ATTEMPTS_COUNT_MAX = 3
/** Above this many entries, the manifest itself gains from content-defined chunks. */
const UNCUT_ENTRIES_MAX = 4_000
/** The longest job that is sent along with its folder, so that its likely workers get the folder early. */
const PLANNED_JOB_BYTES_MAX = 16 * 1024

/** Without a terminal, only an upload that takes longer reports its progress. */
const LOGGED_AFTER_MS = 10_000

/** Stores a job's files in the grid, unless it can run in place. Returns the fields to add to it. */
export async function sendFolder(context: FolderContext, job: FolderJob): Promise<JobFields> {
  const mounted = await mountedFields(context, job)
  if (mounted) return mounted
  const inputs = inputsOf(job)
  try {
    const inPlace = await inPlaceFields(context, job)
    return {
      stage: inPlace ?? { directory: job.directory, snapshot: { ...(await new Upload(context, job, inputs).run()) } },
    }
  } catch (cause) {
    if (context.signal?.aborted)
      throw new RoostError('CANCELLED', 'interrupted before the job was submitted', {
        hint: 'run the command again to resume sending the files',
      })
    throw cause
  }
}

/** Reports what `sendFolder` would send, without hashing any file. Works without a daemon. */
export async function previewFolder(context: FolderContext, job: FolderJob): Promise<JobFields | undefined> {
  const mounted = await mountedFields(context, job)
  if (mounted) return mounted
  if (await inPlaceFields(context, job).catch(() => undefined)) return undefined
  const selection = await selectFolder(context, job)
  context.output?.progress(`would send ${subjectOf(job)}: ${contentsText(selection)}`)
  const rates = (await fetchLinks(context.fetch).catch(() => [])).map(({ send }) => send)
  const bytes = sizeOf(selection.entries)
  if (rates.length > 0)
    context.output?.progress(
      `a full, uncompressed copy to another machine: ${copyTimeText(estimateCopy(bytes, rates))}`,
    )
  for (const { text, level } of notesOn(job, selection)) context.output?.progress(text, level)
  return undefined
}

function subjectOf({ description, directory }: FolderJob): string {
  return description.stage.here ? directory : 'the inputs'
}

class Upload {
  readonly #context: FolderContext
  readonly #job: FolderJob
  readonly #inputs: readonly LocalInput[]
  readonly #cache: HashCache
  readonly #line: ProgressLine | undefined
  #isSizeAccepted: boolean
  #sentBytes = 0

  constructor(context: FolderContext, job: FolderJob, inputs: readonly LocalInput[]) {
    this.#context = context
    this.#job = job
    this.#inputs = inputs
    this.#cache = HashCache.forInputs(inputs)
    this.#line = context.output && new ProgressLine(context.output, LOGGED_AFTER_MS)
    // Inputs that the user has named are sent whatever their size.
    this.#isSizeAccepted = job.yes || !job.description.stage.here
  }

  async run(): Promise<Snapshot> {
    const controller = await (this.#context.submitNode ?? this.#context.node)()
    for (const { file } of this.#job.yes ? [] : this.#inputs) {
      const concern = statSync(file).isDirectory() ? homeConcern(file) : undefined
      if (concern !== undefined) await requireConsent(this.#context, concern)
    }
    for (let attempt = 1; ; attempt++)
      try {
        return await this.#attempt(controller)
      } catch (thrown) {
        // A file has changed, or the daemon has found a damaged chunk and will ask for it again.
        const isRetryable = ['CONFLICT', 'OBJECT_CORRUPT'].includes(asRoostError(thrown).code)
        if (!isRetryable || attempt === ATTEMPTS_COUNT_MAX) throw thrown
      } finally {
        this.#line?.end()
        this.#cache.save()
      }
  }

  async #attempt(controller: string): Promise<Snapshot> {
    const { signal, output, sign } = this.#context
    const onProgress = (count: number): void => this.#line?.update(() => `listing files: ${count}`)
    const readAtMs = Date.now()
    const journal = journalOf(this.#context, this.#job)
    const head = journal && repositoryOf(journal.directory).readHead()
    const selection = await selectJobFiles(
      this.#context,
      this.#job,
      this.#inputs,
      { cache: this.#cache, journal },
      onProgress,
    )
    // A script that worked once must not stop to ask because of its own results.
    const resultBytes = sizeOf(selection.results)
    const chunking = this.#chooseChunking(selection)
    let unhashedBytes = 0
    for (const entry of selection.entries)
      if (entry.type === 'file' && !this.#cache.has(entry, chunking)) unhashedBytes += entry.size
    if (unhashedBytes - resultBytes > UNASKED_HASH_BYTES_MAX) await this.#confirmSize(unhashedBytes, selection)

    const reading = this.#bar('reading')
    const local = new LocalSnapshot(this.#cache, {
      chunking,
      signal,
      onProgress: (bytes) => reading(bytes, unhashedBytes),
    })
    using provenance = journal && (await writeProvenance(this.#context, journal, this.#job.description, selection))
    const snapshot = await local.take(
      provenance ? { ...selection, entries: [...selection.entries, provenance.entry] } : selection,
    )
    const statement = encode(
      await sign(SEND_FOLDER_ACTION, { controller, sha256: snapshot.sha256, ...this.#plan(snapshot) }),
    )
    const sink = remoteSink(statement, (path, init) => callDaemon(this.#context, path, init), local.head)

    const [sending, earlierBytes] = [this.#bar('sending'), this.#sentBytes]
    // The replicas start to receive during the upload.
    const replicating = this.#bar('replicating', performance.now())
    await transfer(
      async (chunks) => chunks.map((chunk) => local.read(chunk)),
      { ...sink, write: (chunks) => sink.write(chunks).then(() => chunks.forEach(free)) },
      async ({ sentBytes, totalBytes }, { folderBytes = totalBytes }) => {
        if (folderBytes - resultBytes > UNASKED_BYTES_MAX) await this.#confirmSize(folderBytes, selection)
        this.#sentBytes = earlierBytes + sentBytes
        sending(sentBytes, totalBytes)
      },
    )
    for (let state; !(state = await sink.replicate()).isComplete;) replicating(state.sentBytes, state.totalBytes)

    this.#line?.end()
    const newContent = this.#sentBytes === 0 ? 'nothing' : sizeText(this.#sentBytes)
    output?.detail?.(`sent ${subjectOf(this.#job)}: ${contentsText(selection)} (${newContent} new)`)
    for (const { text, level, topic } of notesOn(this.#job, selection))
      if (topic === undefined) output?.detail?.(text)
      else output?.progress(text, level, `${this.#job.directory} ${topic}`)
    if (local.growing.length > 0)
      output?.progress(`still being written, and sent in part: ${namesText(local.growing)}`, 'warning')
    const outside = this.#inputs.filter(({ name, file }) => resolve(file) !== resolve(this.#job.directory, name))
    journal?.recordUpload(snapshot.sha256, {
      readAtMs,
      head,
      undone: selection.undone,
      outside: outside.map(({ name }) => name),
    })
    this.#job.onDigest?.(contentDigestOf(this.#job, local.entries, journal))
    return snapshot
  }

  #chooseChunking({ entries }: Selection): Chunking {
    const sizes = entries.map((entry) => (entry.type === 'file' ? entry.size : 0))
    const gains = entries.length > UNCUT_ENTRIES_MAX || sizes.some((size) => size > UNCUT_BYTES_MAX)
    return gains && sizes.reduce((sum, size) => sum + size) <= CONTENT_DEFINED_BYTES_MAX ? 'content-defined' : 'fixed'
  }

  /** Describes the job by its outline, from which the submit node tells where it may run. */
  #plan(snapshot: Snapshot): { job?: string } {
    const { raw, directory } = this.#job
    const job = JSON.stringify(outlineOf(mergeFields(raw, { stage: { directory, snapshot: { ...snapshot } } })))
    return snapshot.bytes > UNCUT_BYTES_MAX && Buffer.byteLength(job) <= PLANNED_JOB_BYTES_MAX ? { job } : {}
  }

  async #confirmSize(bytes: number, selection: Selection): Promise<void> {
    if (this.#isSizeAccepted) return
    this.#line?.end()
    await requireConsent(
      this.#context,
      `${this.#job.directory} has ${sizeText(bytes)} to send (largest: ${largestText(selection)})`,
    )
    this.#isSizeAccepted = true
  }

  /** Returns a function that draws the progress of one phase. */
  #bar(label: string, startMs?: number): (bytes: number, totalBytes: number) => void {
    return (bytes, totalBytes) => {
      if (totalBytes === 0) return
      const tookMs = performance.now() - (startMs ??= performance.now())
      if (tookMs > 0) this.#line?.update(() => `${label} ${barText(bytes, totalBytes, tookMs)}`)
    }
  }
}

/** Asks before something surprising is sent. Throws `USAGE` without a terminal, and `CANCELLED` if the user declines. */
async function requireConsent(context: FolderContext, concern: string): Promise<void> {
  const { output, signal } = context
  if (!output || !signal || output.json || !process.stdin.isTTY || !process.stderr.isTTY)
    throw new RoostError('USAGE', concern, {
      hint: `pass ${output && !('warnings' in context) ? '--yes' : '`yes: true`'} to send it anyway; list files that the job does not need in .roostignore`,
    })
  if (/^y(es)?$/i.test(await ask(`${concern}. Send it? [y/N] `, signal).catch(() => ''))) return
  throw new RoostError('CANCELLED', 'the job was not submitted', {
    hint: 'submit it from a smaller folder, or list files that it does not need in .roostignore',
  })
}

/** Returns the concern about sending a path, if it is a home directory or contains the user's. */
function homeConcern(path: string): string | undefined {
  const real = realpathSync.native(path)
  const home = existsSync(homedir()) ? realpathSync.native(homedir()) : homedir()
  // An isolated job's home is its sandbox, from which it submits its children.
  if (home === real && homedir() === process.env['ROOST_SANDBOX']) return undefined
  if (isWithin(home, real)) return `${path} ${home === real ? 'is' : 'contains'} your home directory`
  return ['/home', '/Users'].includes(dirname(real)) ? `${path} is a home directory` : undefined
}

interface Note {
  readonly text: string
  readonly level?: 'warning'
  /** What makes the note news for its folder. A note without one is a detail. */
  readonly topic?: string
}

/** Describes what is sent although it is ignored, what is not sent, and what may not work on another machine. */
function notesOn(job: FolderJob, selection: SettledSelection): Note[] {
  const notes: Note[] = []
  const warn = (text: string): void => void notes.push({ text, level: 'warning', topic: text })
  if (selection.results.some(({ type }) => type === 'file'))
    notes.push({
      text: `including ignored results of earlier jobs: ${contentsText({ entries: selection.results })}; leave them out with --fresh or .roostignore`,
    })
  // A directory with the user's own files has its own note, and the others belong to tools.
  const ignored = Object.groupBy(selection.ignored, (path) => (/\/$|(^|\/)\.git$/.test(path) ? 'directories' : 'files'))
  if (ignored.directories) notes.push({ text: `not sent (ignored directories): ${namesText(ignored.directories)}` })
  const omissions: readonly [string, readonly string[]][] = [
    ['not sent (.gitignore, .roostignore)', ignored.files ?? []],
    ['cannot run git, so ignored files are not sent even if it tracks them', selection.unreadRepositories],
    ["not sent (roost's own keys and data)", selection.withheld],
    ['not sent (sockets, pipes and devices)', selection.special],
  ]
  for (const [label, names] of omissions) if (names.length > 0) warn(`${label}: ${namesText(names)}`)
  const { dataDirectories: directories, credentials, outwardLinks: links } = selection
  const leftOut = { directories, credentials, links }
  for (const text of [...leftOutNotes(leftOut), ...ownInputAdvice(job, selection)]) warn(text)
  if (directories.length + credentials.length + links.length > 0) job.onLeftOut(leftOut)
  return notes
}

function namesText(names: readonly string[]): string {
  const shown = names.toSorted((one, other) => one.length - other.length).slice(0, NAMES_COUNT_MAX)
  return shown.sort().join(', ') + (names.length > shown.length ? ` and ${names.length - shown.length} more` : '')
}

function ownInputAdvice({ description, inputs }: FolderJob, { entries }: Selection): string[] {
  const items = new Set(inputs.filter(({ isItem }) => isItem).map(({ name }) => name))
  if (items.size < 2 || description.each?.ownInput) return []
  const isInItem = (path: string): boolean => path !== '' && (items.has(path) || isInItem(parentOf(path)))
  let bytes = 0
  for (const entry of entries) if (entry.type === 'file' && isInItem(entry.path)) bytes += entry.size
  if (bytes - bytes / items.size <= UNNEEDED_BYTES_MAX) return []
  return [
    `every element gets all ${items.size} inputs (${sizeText(bytes)}); if each reads only its own, add --own-input`,
  ]
}

/** Summarises a selection: `12 files, 3.4 MiB`. */
function contentsText({ entries }: Pick<Selection, 'entries'>): string {
  const files = entries.filter((entry) => entry.type === 'file')
  return `${files.length} ${files.length === 1 ? 'file' : 'files'}, ${sizeText(sizeOf(files))}`
}

function sizeOf(entries: Selection['entries']): number {
  return entries.reduce((sum, entry) => sum + (entry.type === 'file' ? entry.size : 0), 0)
}

/** Names the top-level entry that takes the most space: `data/, 1.2 GiB`. */
function largestText({ entries }: Selection): string {
  const sizes = new Map<string, number>()
  for (const entry of entries) {
    const top = entry.path.replace(/\/.*/s, '/')
    if (entry.type === 'file') sizes.set(top, (sizes.get(top) ?? 0) + entry.size)
  }
  const [name, bytes] = [...sizes].reduce((best, one) => (one[1] > best[1] ? one : best))
  return `${name}, ${sizeText(bytes)}`
}
