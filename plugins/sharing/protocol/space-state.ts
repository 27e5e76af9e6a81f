import { GENERATION_STRIDE, RoostError, shape, SortedTable } from '../../../overlay/index.ts'
import type { ApplyContext, DefinedValue, Shape } from '../../../overlay/index.ts'
import { History } from './history.ts'
import { BATCH_COUNT_MAX } from './limits.ts'
import { historyEntry, objectRow, settingsShape } from './messages.ts'
import type { Change, CommandOf, ReplyOf, Settings, SpaceCommand } from './messages.ts'
import { ObjectTable } from './object-table.ts'
import { spaceNameOf, type SpaceAddress } from './space-names.ts'

/** How many expired keys share one history entry. Even the longest keys then fit into a reply. */
const EXPIRED_COUNT_MAX = BATCH_COUNT_MAX / 2

const rows = shape.record({ rows: (value) => value as DefinedValue })
const chunkShape = shape.union({
  head: shape.record({
    settings: shape.optional(settingsShape),
    revision: shape.integer(),
    atMs: shape.integer(),
    generationEnds: shape.list(shape.integer(), 2 ** 16),
    trimmedChanges: shape.integer(),
    trimmedMessages: shape.integer(),
  }),
  objects: rows,
  changes: rows,
  messages: rows,
})

/**
 * The replicated state of a space. Transactions are optimistic (Kung and Robinson, "On Optimistic Methods for
 * Concurrency Control", 1981): a client reads without locks, and its commit lists the versions that it saw. Validation
 * and writing are one Raft command, so transactions are strictly serialisable.
 *
 * Every change and every message takes the next revision. An object's version is the revision that wrote it, so no
 * version is ever used twice.
 */
export class SpaceState {
  readonly address: SpaceAddress
  readonly name: string
  /** Undefined before the space is created, and after it is removed. */
  settings: Settings | undefined
  revision = 0
  /** The group's time at the last command. */
  atMs = 0
  objects = new ObjectTable()
  changes = new History()
  messages = new History()
  /** The last surviving revision of each generation that `roost recover` has replaced. */
  #generationEnds: readonly number[] = []

  constructor(address: SpaceAddress) {
    this.address = address
    this.name = spaceNameOf(address)
  }

  apply(command: SpaceCommand, { index, atMs }: ApplyContext): ReplyOf<'outcome'> {
    this.#enterGeneration(index)
    this.atMs = Math.floor(atMs)
    this.#expire()
    switch (command.type) {
      case 'transact':
        return this.#transact(command)
      case 'publish':
        this.#publish(command)
        break
      case 'create':
        if (this.settings) throw new RoostError('SPACE_EXISTS', `space ${this.name} already exists`)
        this.settings = { others: command.others, ...(command.isOwned && { owner: command.by }) }
        this.#clear(++this.revision)
        break
      case 'configure':
        this.settings = { ...this.requireSettings(), others: command.others }
        break
      case 'remove':
        this.#remove(command)
    }
    return { type: 'outcome', revision: this.revision, failed: [], changesCount: 0 }
  }

  requireSettings(): Settings {
    if (this.settings) return this.settings
    throw new RoostError('SPACE_NOT_FOUND', `space ${this.name} not found`)
  }

  /** Returns whether this state descends from a revision. It does not from one that a recovery has lost. */
  includes(revision: number): boolean {
    return [...this.#generationEnds, this.revision].some((end) => revision <= end && revision >= generationStart(end))
  }

  *snapshot(): Generator<DefinedValue, void, void> {
    const { settings, revision, atMs, objects, changes, messages } = this
    const tables = { objects: objects.snapshot(), changes: changes.snapshot(), messages: messages.snapshot() }
    yield {
      type: 'head',
      ...(settings && { settings }),
      revision,
      atMs,
      generationEnds: this.#generationEnds,
      trimmedChanges: changes.trimmedRevision,
      trimmedMessages: messages.trimmedRevision,
    }
    for (const [type, chunks] of Object.entries(tables)) for (const chunk of chunks) yield { type, rows: chunk }
  }

  /** Loads the next chunk of a snapshot into a new state. */
  load(value: DefinedValue): void {
    const chunk = chunkShape(value, 'chunk')
    if (chunk.type === 'objects') for (const [key, row] of rowsOf(chunk.rows, objectRow)) this.objects.set(key, row)
    else if (chunk.type !== 'head')
      for (const [, entry] of rowsOf(chunk.rows, historyEntry)) this[chunk.type].append(entry)
    else {
      this.settings = chunk.settings
      this.revision = chunk.revision
      this.atMs = chunk.atMs
      this.#generationEnds = chunk.generationEnds
      this.changes.trimmedRevision = chunk.trimmedChanges
      this.messages.trimmedRevision = chunk.trimmedMessages
    }
  }

  #transact({ conditions, writes }: CommandOf<'transact'>): ReplyOf<'outcome'> {
    const { objects } = this
    this.requireSettings()
    const failed = conditions.flatMap(({ key, version }, index) => (objects.versionOf(key) === version ? [] : index))
    if (failed.length > 0) return { type: 'outcome', revision: this.revision, failed, changesCount: 0 }
    const missing = writes.find(({ type, key }) => type === 'renew' && !objects.get(key))
    if (missing) throw objectNotFound(this.name, missing.key)
    objects.requireCapacity(writes)

    const changes: Change[] = []
    for (const write of writes) {
      const { key } = write
      const row = write.type === 'put' ? { json: write.json, version: this.revision + 1 } : objects.get(key)
      if (!row) continue
      if (write.type === 'delete') objects.delete(key)
      else objects.set(key, write.ttlMs === undefined ? row : { ...row, deadlineMs: this.atMs + write.ttlMs })
      if (write.type !== 'renew') changes.push(write.type === 'put' ? { type: 'put', key, json: row.json } : write)
    }
    this.#record(changes)
    return { type: 'outcome', revision: this.revision, failed, changesCount: changes.length }
  }

  #publish({ messages, ...about }: CommandOf<'publish'>): void {
    this.requireSettings()
    for (const json of messages) this.messages.append({ ...about, type: 'message', revision: ++this.revision, json })
  }

  #remove({ isForced }: CommandOf<'remove'>): void {
    this.requireSettings()
    if (this.objects.size > 0 && !isForced)
      throw new RoostError('CONFLICT', `space ${this.name} is not empty`, { hint: 'add --force to delete its objects' })
    this.settings = undefined
    this.#clear(++this.revision)
  }

  #clear(revision: number): void {
    this.objects = new ObjectTable()
    this.changes = new History(revision)
    this.messages = new History(revision)
  }

  #expire(): void {
    const expired: Change[] = []
    for (let next; (next = this.objects.nextToExpire) && next.deadlineMs <= this.atMs;) {
      this.objects.delete(next.key)
      if (expired.push({ type: 'expire', key: next.key }) === EXPIRED_COUNT_MAX) this.#record(expired.splice(0))
    }
    this.#record(expired)
  }

  #record(changes: readonly Change[]): void {
    if (changes.length > 0) this.changes.append({ type: 'change', revision: ++this.revision, changes })
  }

  /** A rebuilt group may lack the latest revisions, which clients have seen. Like its log indexes, they skip ahead. */
  #enterGeneration(index: number): void {
    if (this.revision >= generationStart(index)) return
    this.#generationEnds = [...this.#generationEnds, this.revision]
    this.revision = generationStart(index)
  }
}

export function objectNotFound(space: string, key: string): RoostError {
  return new RoostError('KEY_NOT_FOUND', `object ${JSON.stringify(key)} not found in space ${space}`)
}

function generationStart(index: number): number {
  return index - (index % GENERATION_STRIDE)
}

function rowsOf<Row>(chunk: DefinedValue, row: Shape<Row>): Iterable<[string, Row]> {
  const table = new SortedTable(row)
  table.restore()(chunk)
  return table.entriesFrom('')
}
