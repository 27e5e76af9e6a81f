import type { PeerId } from '../../env/index.ts'
import { asRoostError, RoostError } from '../../error/index.ts'
import {
  canonical,
  COMMAND_DEPTH_MAX,
  DEEP_COMMAND_DEPTH_MAX,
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

  /** The group's time at the last entry applied. */
  get atMs(): number {
    return this.#atMs
  }

  /** Validates and normalises a command for the log. Throws `MESSAGE_MALFORMED` or `MESSAGE_TOO_LARGE`. */
  checkCommand(command: unknown): DefinedValue {
    const known: DefinedValue = this.#service.command(command, 'command')
    const depthMax = this.#service.hasDeepCommands ? DEEP_COMMAND_DEPTH_MAX : COMMAND_DEPTH_MAX
    if (weigh(known, depthMax) > COMMAND_WEIGHT_MAX)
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
   * and changes nothing, if the service cannot read the command: other replicas may have applied it.
   */
  apply(entry: Entry): Outcome | undefined {
    const command = entry.type === 'command' ? this.#readLogged(entry.command, entry.index) : undefined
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
    return snapshotChunks(this.#atMs, rows, results, startEagerly(this.#service.snapshot()))
  }

  /**
   * Starts restoring a snapshot taken at `index`. Pass every chunk to `take`, then call `finish`. An invalid chunk
   * throws `MESSAGE_MALFORMED`.
   */
  restore(index: number): { take(chunk: unknown): void; finish(): void } {
    this.#sessions.clear()
    const takeServiceChunk = this.#service.restore()
    return {
      take: (value) => {
        const chunk = readSnapshotChunk(value, 'chunk')
        if (chunk.type === 'service') takeServiceChunk(chunk.chunk)
        else if (chunk.type === 'sessions') for (const row of chunk.rows) this.#sessions.restore(row)
        else if (chunk.type === 'results') for (const row of chunk.results) this.#sessions.restoreResult(row)
        else this.#atMs = chunk.atMs
      },
      finish: () => {
        this.#appliedIndex = index
      },
    }
  }

  #readLogged(command: DefinedValue, index: number): unknown {
    try {
      return this.#service.command(command, 'command')
    } catch (cause) {
      const reason = asRoostError(cause).message
      throw new RoostError('REPLICA_OUTDATED', `this version cannot read entry ${index} of the log: ${reason}`, {
        cause,
        data: { index },
      })
    }
  }

  #applyCommand(command: unknown, peer: PeerId, index: number): Result {
    return resultOf(() =>
      this.#service.apply(command, {
        index,
        atMs: this.#atMs,
        peer,
        ...(index <= this.#storedIndex && { isReplay: true }),
      }),
    )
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
