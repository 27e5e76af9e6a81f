import { shape, type PeerId } from '../../env/index.ts'
import { asRoostError, RoostError } from '../../error/index.ts'
import {
  canonical,
  COMMAND_DEPTH_MAX,
  COMMAND_WEIGHT_MAX,
  weigh,
  type AnyService,
  type CommandContent,
  type DefinedValue,
  type Entry,
  type CommandHold,
} from '../model/index.ts'
import { Sessions, type Outcome, type Result } from './sessions.ts'
import { readSnapshotChunk, snapshotChunks, type SnapshotChunk } from './snapshot-chunks.ts'

/** A replica's replicated state: the service, the client sessions and the group time. Snapshots include all three. */
export class StateMachine {
  readonly #service: AnyService
  readonly #sessions = new Sessions()
  readonly #storedIndex: number
  #appliedIndex = 0
  #atMs = 0
  /** The format of the service's state; see `ServiceMigration`. */
  #format = 0
  #isEmpty = true
  #migratedIndex = 0

  /** `storedIndex` is the last index in the log that the replica has recovered. */
  constructor(service: AnyService, storedIndex = 0) {
    this.#storedIndex = storedIndex
    this.#service = service
  }

  get service(): AnyService {
    return this.#service
  }

  get appliedIndex(): number {
    return this.#appliedIndex
  }

  /** The index of the entry at which this replica migrated a stored state in this run, or 0. */
  get migratedIndex(): number {
    return this.#migratedIndex
  }

  /** The group's time at the last entry applied. */
  get atMs(): number {
    return this.#atMs
  }

  /** Validates and normalises a command for the log. Throws `MESSAGE_MALFORMED` or `MESSAGE_TOO_LARGE`. */
  checkCommand(command: unknown): DefinedValue {
    const known: DefinedValue = this.#service.command(command, 'command')
    if (weigh(known, COMMAND_DEPTH_MAX) > COMMAND_WEIGHT_MAX)
      throw new RoostError('MESSAGE_TOO_LARGE', `the command exceeds the limit of ${COMMAND_WEIGHT_MAX} bytes`)
    const logged = canonical(known) as DefinedValue
    // A validator that refuses its own result would stop every replica.
    this.#service.command(logged, 'normalised command')
    return logged
  }

  /** Whether the service has an admission check. */
  get isAdmitting(): boolean {
    return this.#service.admit !== undefined || this.#service.hold !== undefined
  }

  /** Lets the service replace a command that has not been applied yet. */
  rewrite(content: CommandContent): CommandContent | 'busy' {
    if (!this.#service.rewrite || this.#sessions.hasRun(content)) return content
    const command: unknown = this.#service.rewrite(content.command, content.peer, idOf(content))
    if (command === undefined) return content
    return command === 'busy' ? command : { ...content, command: this.checkCommand(command) }
  }

  /** Runs the service's admission check, except for a retry of an applied command, which must get its cached result. */
  admit(content: CommandContent): CommandHold {
    try {
      if (this.#sessions.hasRun(content)) return undefined
      const { command, peer } = content
      this.#service.admit?.(command, peer)
      return this.#service.hold?.(command, idOf(content), peer)
    } catch (error) {
      this.#service.refused?.(content.command, content.peer, error)
      throw error
    }
  }

  /**
   * Applies the next entry. Returns undefined for entries that did not come from a client. Throws `REPLICA_OUTDATED`,
   * and changes nothing, if the service cannot read the entry: other replicas may have applied it.
   */
  apply(entry: Entry): Outcome | undefined {
    const command = this.#readLogged(entry)
    if (entry.type === 'begin') this.#migrate(entry)
    if (entry.type === 'command') this.#isEmpty = false
    this.#appliedIndex = entry.index
    this.#atMs = Math.max(this.#atMs, entry.atMs)
    if (entry.type === 'open') return this.#sessions.open(entry.index, entry.peer, this.#atMs)
    if (entry.type === 'command')
      return this.#sessions.run(entry, this.#atMs, () => this.#applyCommand(command, entry.peer, entry.index))
    return undefined
  }

  read(query: unknown, peer: PeerId): Result {
    return resultOf(() => this.#service.read(this.#service.query(query, 'query'), peer))
  }

  /** Answers a stale read, together with the index that the answer reflects. */
  readStale(request: unknown, peer: PeerId): Result {
    return resultOf(() => ({ index: this.#appliedIndex, reply: this.#service.readStale?.(request, peer) }))
  }

  /** Returns the current state in chunks, unaffected by later entries. Exhaust the iterator or call its `return`. */
  snapshot(): Iterator<SnapshotChunk, void> {
    const { rows, results } = this.#sessions.copy()
    return snapshotChunks(
      { atMs: this.#atMs, format: this.#format },
      rows,
      results,
      startEagerly(this.#service.snapshot()),
    )
  }

  /**
   * Starts restoring a snapshot taken at `index`. Pass every chunk to `take`, then call `finish`. An invalid chunk
   * throws `MESSAGE_MALFORMED`.
   */
  restore(index: number): { take(chunk: unknown): void; finish(): void } {
    this.#sessions.clear()
    this.#isEmpty = false
    const takeServiceChunk = this.#service.restore()
    return {
      take: (value) => {
        const chunk = readSnapshotChunk(value, 'chunk')
        if (chunk.type === 'service') takeServiceChunk(chunk.chunk)
        else if (chunk.type === 'sessions') for (const row of chunk.rows) this.#sessions.restore(row)
        else if (chunk.type === 'results') for (const row of chunk.results) this.#sessions.restoreResult(row)
        else {
          this.#format = this.#knownFormat(chunk)
          this.#atMs = chunk.atMs
        }
      },
      finish: () => {
        this.#appliedIndex = index
      },
    }
  }

  /** Reads and applies logged commands: the service, or its migration until that has run. */
  get #rules(): Pick<NonNullable<AnyService['migration']>, 'command' | 'apply'> {
    const { migration } = this.#service
    return migration && this.#format < migration.format ? migration : this.#service
  }

  #migrate({ format = 0, index }: Entry & { readonly type: 'begin' }): void {
    if (format <= this.#format) return
    this.#format = format
    const { migration } = this.#service
    if (format !== migration?.format) return
    migration.run()
    if (!this.#isEmpty) this.#migratedIndex = index
  }

  #knownFormat({ format = 0 }: { readonly format?: number }): number {
    return shape.integer(0, this.#service.migration?.format ?? 0)(format, 'format')
  }

  #readLogged(entry: Entry): unknown {
    try {
      if (entry.type === 'begin') this.#knownFormat(entry)
      return entry.type === 'command' ? this.#rules.command(entry.command, 'command') : undefined
    } catch (cause) {
      const { index } = entry
      const reason = asRoostError(cause).message
      throw new RoostError('REPLICA_OUTDATED', `this version cannot read entry ${index} of the log: ${reason}`, {
        cause,
        data: { index },
      })
    }
  }

  #applyCommand(command: unknown, peer: PeerId, index: number): Result {
    const context = { index, atMs: this.#atMs, peer, ...(index <= this.#storedIndex && { isReplay: true }) }
    return resultOf(() => this.#rules.apply(command, context, this.#format))
  }
}

/** Reads the first chunk eagerly. Otherwise a snapshot written as a generator would capture the state too late. */
function startEagerly(chunks: Iterable<DefinedValue>): Iterable<DefinedValue> {
  const iterator = chunks[Symbol.iterator]()
  let first: IteratorResult<DefinedValue> | undefined = iterator.next()
  const next = (): IteratorResult<DefinedValue> => {
    const drawn = first ?? iterator.next()
    first = undefined
    return drawn
  }
  const end = (): IteratorResult<DefinedValue> => iterator.return?.() ?? { value: undefined, done: true }
  return { [Symbol.iterator]: () => ({ next, return: end }) }
}

/** Captures a service's reply or error as a result. Errors are cached too, so they must be deterministic. */
function resultOf(run: () => DefinedValue): Result {
  try {
    const result = canonical(run()) as DefinedValue
    if (weigh(result, COMMAND_DEPTH_MAX) <= COMMAND_WEIGHT_MAX) return { type: 'done', result }
    throw new RoostError('MESSAGE_TOO_LARGE', `the reply exceeds the limit of ${COMMAND_WEIGHT_MAX} bytes`, {
      certain: false,
    })
  } catch (thrown) {
    const { code, message, hint, certain } = asRoostError(thrown)
    return { type: 'failed', error: { code, message: message.slice(0, MESSAGE_CHARS_MAX), hint, certain } }
  }
}

const MESSAGE_CHARS_MAX = 1_000

/** Returns an id that all retries of a command share. */
function idOf({ session, sequence, peer }: CommandContent): string {
  return `${session}:${sequence}:${peer}`
}
