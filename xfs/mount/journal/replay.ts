import { randomBytes } from 'node:crypto'
import { basename, posix } from 'node:path'
import { writeFileAtomic } from '../../../lib/common/disk/index.ts'
import { asRoostError, errorFromRecord, weigh } from '../../../overlay/index.ts'
import {
  FILE_TYPE,
  ROOT,
  volumeNameOf,
  type MountCall,
  type MountChange,
  type MountPlace,
  type ReplyOf,
  type StoredObject,
} from '../../protocol/index.ts'
import { Journal } from './journal.ts'
import { contentsOf, type JournaledChange, type JournalHeader, type JournalRecord } from './records.ts'
import { RecoveredFile } from './recovered-file.ts'

/** Keeps a batch within the limit on a command, even with the most receipts. */
const BATCH = { countMax: 16, weightMax: 20_000 } as const
/** Exceeds the sequence number of any batch that the mount itself has sent. */
const FIRST_SEQUENCE = 2 ** 48
/** How much of a name is kept, so that a recovered name fits in 255 bytes. */
const NAME_CHARS_MAX = 56

type Outcomes = ReplyOf<'mount-outcomes'>['outcomes']

/** A volume, as the member who wrote a journal may use it. */
export interface ReplayTarget {
  execute(batch: Extract<MountCall, { readonly type: 'mount-batch' }>): Promise<ReplyOf<'mount-outcomes'>>
  query(view: Extract<MountCall, { readonly type: 'mount-view' }>): Promise<ReplyOf<'mount-view'>>
  store(bytes: Uint8Array, path: string): Promise<StoredObject>
}

/**
 * Commits the changes in a journal and removes it, unless its mount is using it. Throws, and keeps the journal, if some
 * cannot be committed now. `PATH.recovered` then lists any files that were saved under other names.
 */
export async function replayJournal(path: string, connect: (header: JournalHeader) => ReplayTarget): Promise<void> {
  const journal = await Journal.lock(path)
  if (!journal) return
  try {
    const { header, records } = await journal.read()
    if (header) await new Replay(journal, header, records, connect(header)).run()
    await journal.remove()
  } finally {
    await journal.close()
  }
}

/** Copies the uncommitted files of an abandoned journal to recovered files, whose names are the same each time. */
export async function copyJournaledFiles(path: string, directory: string, reason: string): Promise<RecoveredFile[]> {
  const journal = await Journal.lock(path)
  if (!journal) return []
  const { header, records } = await journal.read().finally(() => journal.close())
  if (!header) return []
  const done = new Set(records.flatMap((record) => (record.type === 'answered' ? record.ids : [])))
  const copies: RecoveredFile[] = []
  for (const record of records) {
    if (record.type !== 'change' || !record.file || done.has(record.id)) continue
    const origin = {
      volume: volumeNameOf(header.volume),
      path: posix.resolve(header.root, record.path),
      reason,
      isAppend: false,
    }
    const copy = new RecoveredFile(directory, origin, `${basename(path).split('.').at(-2)}-${record.id}`)
    await copy.add([{ at: 0, bytes: record.file.bytes }])
    copies.push(copy)
    done.add(record.id)
  }
  return copies
}

/**
 * Continues a dead mount's session. It only creates, so it cannot overwrite what others have written since. It journals
 * its batches as the mount did, and so can itself be interrupted.
 */
class Replay {
  readonly #journal: Journal
  readonly #target: ReplayTarget
  readonly #sender: { readonly volume: string; mount: number }
  readonly #changes = new Map<number, JournaledChange>()
  /** The id of the change that creates each inode, by the mount's number for it. */
  readonly #creators = new Map<number | undefined, number>()
  /** The changes that are done, with the catalog's number for the inode. The mount's numbers may have expired. */
  readonly #done = new Map<number, number>()
  readonly #refused = new Map<number, Error>()
  readonly #suffix = `recovered-${randomBytes(4).toString('hex')}`
  #unanswered: Extract<JournalRecord, { readonly type: 'sending' }> | undefined
  #sequence = FIRST_SEQUENCE
  /** The directory for files whose own is gone. */
  #shelter: number | string | undefined

  constructor(
    journal: Journal,
    { volume, mount, root }: JournalHeader,
    records: readonly JournalRecord[],
    target: ReplayTarget,
  ) {
    this.#journal = journal
    this.#target = target
    this.#sender = { volume, mount }
    for (const record of records)
      this.#load(record.type === 'change' ? { ...record, path: posix.resolve(root, record.path) } : record)
  }

  async run(): Promise<void> {
    await this.#resolveUnanswered()
    for (let batch = this.#nextBatch(); batch.length > 0; batch = this.#nextBatch()) await this.#commit(batch)
    const moves = [...this.#changes.values()].filter(({ id, movedTo }) => movedTo && this.#done.has(id))
    const lines = moves.map(({ path, movedTo }) => `${path} -> ${movedTo}\n`)
    if (lines.length > 0) await writeFileAtomic(`${this.#journal.path}.recovered`, lines.join(''))
    // This ends the delegation, for which others may be waiting. Otherwise it expires.
    await this.#send([0], [{ type: 'unmount' }]).catch(() => {})
    const [refusal] = this.#refused.values()
    if (refusal) throw refusal
  }

  #load(record: JournalRecord): void {
    switch (record.type) {
      case 'change':
        this.#changes.set(record.id, record)
        if (record.change.type === 'create') this.#creators.set(record.change.inode, record.id)
        break
      case 'sending':
        this.#unanswered = record
        this.#sequence = Math.max(this.#sequence, record.sequence)
        break
      case 'answered':
        this.#unanswered = undefined
        for (const [at, id] of record.ids.entries()) this.#done.set(id, record.inodes[at] ?? 0)
        break
      case 'detached':
        this.#unanswered = undefined
        this.#sender.mount = record.mount
    }
  }

  #append(record: JournalRecord): void {
    this.#journal.append(record)
    this.#load(record)
  }

  /** Repeats the last batch's number without changes. That returns its outcomes, or keeps it from being applied late. */
  async #resolveUnanswered(): Promise<void> {
    if (!this.#unanswered) return
    const { sequence, ids } = this.#unanswered
    try {
      await this.#execute(sequence, ids, [])
    } catch (thrown) {
      // The mount went on without its journal, as on a full disk.
      if (asRoostError(thrown).code !== 'CONFLICT') throw thrown
    }
  }

  /** Returns changes whose directory or file exists. Attributes come last, because creating sets a directory's time. */
  #nextBatch(): JournaledChange[] {
    const ready = [...this.#changes.values()].filter(
      ({ id, change }) => !this.#done.has(id) && !this.#refused.has(id) && this.#placeOf(change),
    )
    const creations = ready.filter(({ change }) => change.type === 'create')
    const batch = (creations.length > 0 ? creations : ready).slice(0, BATCH.countMax)
    while (batch.length > 1 && weigh(batch.map(({ change }) => change)) > BATCH.weightMax) batch.pop()
    return batch
  }

  /** Returns a change's place in the catalog's numbers, or undefined if its inode has yet to be created. */
  #placeOf(change: MountChange): MountPlace | undefined {
    if (!('place' in change)) return undefined
    const creator = this.#creators.get(change.place.at)
    const at = creator === undefined ? change.place.at : this.#done.get(creator)
    return at === undefined ? undefined : { at, path: change.place.path }
  }

  async #commit(batch: readonly JournaledChange[]): Promise<void> {
    const changes = await Promise.all(batch.map((entry) => this.#prepare(entry)))
    const outcomes = await this.#send(
      batch.map(({ id }) => id),
      changes,
    )
    for (const [at, entry] of batch.entries()) {
      const outcome = outcomes[at]
      if (typeof outcome === 'number' || (await this.#rescue(entry, outcome))) continue
      this.#refused.set(entry.id, errorFromRecord({ code: outcome, message: `cannot save ${entry.path} (${outcome})` }))
    }
  }

  async #prepare({ change, file, path }: JournaledChange): Promise<MountChange> {
    const place = this.#placeOf(change)
    if (change.type !== 'create') return { ...change, ...(place && { place }) }
    const { inode: _reserved, ...made } = change
    const contents = file && contentsOf(await this.#target.store(file.bytes, path), file.metadata)
    return { ...made, ...(place && { place }), ...(contents && { contents }) }
  }

  /** Handles a change that can no longer apply as it is. Returns false if it has to stay in the journal. */
  async #rescue(entry: JournaledChange, code: string | undefined): Promise<boolean> {
    const { id, change, path } = entry
    if (change.type !== 'create') {
      // The attributes of a deleted file do not matter.
      if (code === 'ESTALE') this.#append({ type: 'answered', ids: [id], inodes: [0] })
      return code === 'ESTALE'
    }
    const name = Array.from(change.place.path).slice(0, NAME_CHARS_MAX).join('')
    const move = (directory: string, place: MountPlace): true => {
      this.#append({ ...entry, change: { ...change, place }, movedTo: posix.join(directory, place.path) })
      return true
    }
    if (entry.movedTo?.includes(this.#suffix)) return false
    if (code === 'EEXIST') {
      const place = this.#placeOf(change) ?? change.place
      const { stat } = await this.#target.query({
        type: 'mount-view',
        ...this.#sender,
        place,
        aspect: { type: 'stat' },
      })
      if (!stat || stat.inode !== change.inode)
        return move(posix.dirname(path), { ...change.place, path: `${name}.${this.#suffix}` })
      // The mount has committed it, but the catalog has forgotten the session since.
      this.#append({ type: 'answered', ids: [id], inodes: [stat.inode] })
      return true
    }
    if (code !== 'ESTALE' && code !== 'EACCES') return false
    const [place, mode] = [{ at: ROOT, path: this.#suffix }, FILE_TYPE.directory | 0o700]
    this.#shelter ??= (await this.#send([0], [{ type: 'create', place, mode, atMs: Date.now() }]))[0]
    return typeof this.#shelter === 'number' && move(`/${this.#suffix}`, { at: this.#shelter, path: `${id}-${name}` })
  }

  async #send(ids: readonly number[], changes: readonly MountChange[]): Promise<Outcomes> {
    await this.#journal.noteSending(++this.#sequence, ids)
    return this.#execute(this.#sequence, ids, changes)
  }

  async #execute(sequence: number, ids: readonly number[], changes: readonly MountChange[]): Promise<Outcomes> {
    const reply = await this.#target.execute({ type: 'mount-batch', ...this.#sender, sequence, changes })
    const outcomes = reply.outcomes.length === ids.length ? reply.outcomes : []
    await this.#journal.noteOutcomes(ids, outcomes)
    for (const [at, outcome] of outcomes.entries())
      if (typeof outcome === 'number') this.#done.set(ids[at] ?? 0, outcome)
    return outcomes
  }
}
