import { equals } from 'uint8arrays/equals'
import {
  RoostError,
  shape,
  SnapshotTable,
  type ApplyContext,
  type DefinedValue,
  type PeerId,
  type Plain,
  type ReplicatedService,
} from '../../../overlay/index.ts'
import { APPEND_BYTES_MAX, jobId, plainBytes, type JobId } from '../base/index.ts'
import {
  delegatesOf,
  delegationShape,
  extensionsShape,
  signatureShape,
  parseJobEvent,
  type JobEvent,
  type Delegation,
} from '../model/index.ts'
import { LeaseClosures } from './lease-closures.ts'

/**
 * The Raft state machine that holds one origin's job logs, and the source of truth for those jobs. One member at a time
 * may write. A new leader gets a higher epoch, and writes from earlier epochs are refused.
 *
 * In the stored format, `found` creates the log, `mandate` is the delegation and `holder` is the leader.
 */
export class ReplicatedJobLog implements ReplicatedService<LogCommand, LogReply, Record<string, never>> {
  readonly command = logCommand
  readonly query = shape.record({}) as shape.Shape<Record<string, never>>
  readonly #rows = new SnapshotTable<DefinedValue>(row, { checksWrites: true })
  readonly #listeners: LogListeners
  /** The length of each job's log. Rebuilt lazily after a snapshot is restored. */
  #lengths: Map<JobId, number> | undefined = new Map()
  /** For each compacted log, the number of the event that follows the submission. Rebuilt with `#lengths`. */
  readonly #keptFrom = new Map<JobId, number>()
  readonly #unfinished = new Set<JobId>()
  /** The jobs that are hidden from readers. Commands apply to them as to any other, so that all replicas agree. */
  readonly #forged = new Set<JobId>()
  /** This is no part of the replicated state. */
  readonly closures: LeaseClosures

  constructor(listeners: LogListeners = {}) {
    this.#listeners = listeners
    this.closures = new LeaseClosures(listeners.nowMs)
  }

  /** The delegation, leader and epoch. Undefined until the log is created. */
  get head(): LogHead | undefined {
    return this.#rows.get(HEAD) as unknown as LogHead | undefined
  }

  /** The jobs whose logs have no end yet. */
  get unfinished(): ReadonlySet<JobId> {
    this.#lengthsNow()
    return this.#unfinished
  }

  jobs(): readonly JobId[] {
    return [...this.#lengthsNow().keys()].filter((id) => !this.#forged.has(id))
  }

  /** Returns up to `count` of a job's events, starting at number `from`. */
  log(id: JobId, from: number, count = Infinity): readonly JobEvent[] {
    const events: JobEvent[] = []
    const length = this.#lengthsNow().get(id) ?? 0
    if (this.#forged.has(id)) return events
    for (
      let number = this.#after(id, from - 1);
      number <= length && events.length < count;
      number = this.#after(id, number)
    )
      events.push(this.#eventRow(id, number)!.event)
    return events
  }

  /** Returns the number of the stored event that follows `number`. */
  #after(id: JobId, number: number): number {
    return number === 0 ? 1 : Math.max(number + 1, this.#keptFrom.get(id) ?? 0)
  }

  admit(command: LogCommand, peer: PeerId): void {
    if (command.type === 'lead' && command.adopts && peer !== this.#listeners.self)
      throw new RoostError('DENIED', "only the leader of a job log's group may adopt it")
  }

  apply(command: LogCommand, { peer, index }: ApplyContext): LogReply {
    switch (command.type) {
      case 'found':
        return this.#create(command, peer)
      case 'extend':
        return this.#extend(command, peer)
      case 'lead':
        return this.#lead(command, peer, index)
      case 'append':
        return this.#append(command, peer)
      case 'remove':
        return this.#remove(command, peer)
    }
  }

  read(): LogReply {
    const head = this.head
    return head ? { epoch: head.epoch, ...(head.holder !== undefined && { holder: head.holder }) } : { epoch: 0 }
  }

  blank(): ReplicatedJobLog {
    const { isGenuine } = this.#listeners
    return new ReplicatedJobLog(isGenuine && { isGenuine })
  }

  snapshot(): Iterable<DefinedValue> {
    return this.#rows.snapshot()
  }

  restore(): (chunk: DefinedValue) => void {
    const take = this.#rows.restore()
    this.closures.forget()
    this.#lengths = undefined
    return (chunk) => {
      take(chunk)
      this.#lengths = undefined
      if (this.head) this.#listeners.onOrigin?.(this.head.mandate.home, this)
    }
  }

  /** Creates the log or replaces its delegation. Only the origin may do this. */
  #create({ mandate: delegation, replaces }: LogCommand & { type: 'found' }, peer: PeerId): LogReply {
    const head = this.head
    if (head && peer !== head.mandate.home)
      throw new RoostError('DENIED', 'only the submit node may change the replicas of its job log')
    if (peer !== delegation.home) throw new RoostError('DENIED', 'only the submit node may create its job log')
    // An origin that has only just returned would name the replicas from before its absence.
    const last = head?.mandate.extensions?.at(-1)
    if (last && !(replaces && equals(replaces, last.signature)))
      throw new RoostError('CONFLICT', 'the replicas of the job log have changed while the submit node was away')
    this.#setHead({ ...(head ?? { epoch: 0 }), mandate: delegation })
    this.#listeners.onOrigin?.(delegation.home, this)
    return this.read()
  }

  /** Replaces the extensions of the delegation. Only the leader may, and only while the delegation names it. */
  #extend({ epoch, signature, extensions }: LogCommand & { type: 'extend' }, peer: PeerId): LogReply {
    this.#requireLeader(epoch, peer)
    const head = this.head!
    if (!delegatesOf(head.mandate).includes(peer) || extensions.at(-1)?.signer !== peer)
      throw new RoostError('DENIED', `${peer} may not change the replicas of the job log of ${head.mandate.home}`)
    if (!equals(signature, head.mandate.signature))
      throw new RoostError('CONFLICT', 'the submit node has signed another delegation')
    this.#setHead({ ...head, mandate: { ...head.mandate, extensions }, wasExtended: true })
    return this.read()
  }

  #lead({ adopts }: LogCommand & { type: 'lead' }, peer: PeerId, index: number): LogReply {
    const head = this.head
    if (!head) throw new RoostError('CONFLICT', 'the job log has not been created yet')
    const { home: origin } = head.mandate
    if (!adopts && peer !== origin && !delegatesOf(head.mandate).includes(peer))
      throw new RoostError('DENIED', `${peer} may not lead the job log of ${origin}`)
    this.#setHead({ ...head, epoch: index, holder: peer })
    return this.read()
  }

  /**
   * Appends events. A duplicate is refused without effect. A leader that missed the reply to its last append may
   * overwrite that append with a later one.
   */
  #append({ epoch, serial, jobId: id, events }: LogCommand & { type: 'append' }, peer: PeerId): LogReply {
    this.#requireLeader(epoch, peer)
    const lengths = this.#lengthsNow()
    const length = lengths.get(id) ?? 0
    const last = this.#eventRow(id, length)
    if (last && last.epoch === epoch && serial <= last.serial)
      throw new RoostError('CONFLICT', 'stale append: the same leader has written a later one')
    const first = events[0]?.number ?? 0
    const isNext = events.every((event, at) => event.number === first + at)
    // A log that moves here from a local store may be compacted already.
    const isAfterGap = length === 1 && first > 2 && events[0]?.type === 'compacted'
    if (
      !isNext ||
      (first !== length + 1 && !isAfterGap && !(last?.epoch === epoch && first === this.#firstOfAppend(id, length)))
    )
      throw new RoostError('CONFLICT', `event ${first} does not follow event ${length}`)
    for (const event of events) this.#setEvent(id, { epoch, serial, event })
    const newLength = events.at(-1)!.number
    for (let number = newLength + 1; number <= length; number++) this.#rows.delete(keyOf(id, number))
    lengths.set(id, newLength)
    if (isAfterGap) this.#keptFrom.set(id, first)
    for (const event of events) if (event.type === 'compacted') this.#compact(id, event.keptFrom)
    return this.read()
  }

  /** Deletes the events between a service's submission and one of its snapshots. */
  #compact(id: JobId, keptFrom: number): void {
    if (this.#eventRow(id, keptFrom)?.event.type !== 'compacted') return
    for (let number = this.#after(id, 1); number < keptFrom; number++) this.#rows.delete(keyOf(id, number))
    this.#keptFrom.set(id, keptFrom)
  }

  /** Returns the number of the first event in the same append as this one. */
  #firstOfAppend(id: JobId, number: number): number {
    const { epoch, serial } = this.#eventRow(id, number)!
    let first = number
    for (;;) {
      const before = this.#eventRow(id, first - 1)
      if (before?.epoch !== epoch || before.serial !== serial) return first
      first--
    }
  }

  #remove({ epoch, jobId: first, others = [] }: LogCommand & { type: 'remove' }, peer: PeerId): LogReply {
    this.#requireLeader(epoch, peer)
    const lengths = this.#lengthsNow()
    for (const id of [first, ...others]) {
      const log = this.log(id, 1)
      for (let number = 1; number <= (lengths.get(id) ?? 0); number = this.#after(id, number))
        this.#rows.delete(keyOf(id, number))
      lengths.delete(id)
      this.#keptFrom.delete(id)
      this.#forged.delete(id)
      this.#unfinished.delete(id)
      if (log.length > 0) this.#listeners.onRemoved?.(id, log)
    }
    return this.read()
  }

  #requireLeader(epoch: number, peer: PeerId): void {
    const head = this.head
    if (head?.holder === peer && head.epoch === epoch) return
    throw new RoostError('CONTROLLER_SUPERSEDED', `${head?.holder ?? 'no node'} leads this job log`)
  }

  #setHead(head: LogHead): void {
    this.#rows.set(HEAD, head as unknown as DefinedValue)
  }

  #eventRow(id: JobId, number: number): EventRow | undefined {
    return this.#rows.get(keyOf(id, number)) as unknown as EventRow | undefined
  }

  #setEvent(id: JobId, eventRow: EventRow): void {
    this.#inspect(id, eventRow.event, eventRow.event.number === 1)
    this.closures.note(id, eventRow.event)
    this.#rows.set(keyOf(id, eventRow.event.number), eventRow as unknown as DefinedValue)
  }

  /** Notes unfinished jobs and forgeries. A job must start with a submission, and a second one would replace its owner. */
  #inspect(id: JobId, event: JobEvent, isFirst: boolean): void {
    if (isFirst) this.#unfinished.add(id)
    if (event.type === 'ended') this.#unfinished.delete(id)
    const { isGenuine } = this.#listeners
    if (isGenuine === undefined) return
    const isValid = event.type === 'submitted' ? isFirst && event.jobId === id && isGenuine(event) : !isFirst
    if (!isValid) this.#forged.add(id)
  }

  #lengthsNow(): Map<JobId, number> {
    if (this.#lengths) return this.#lengths
    const lengths = new Map<JobId, number>()
    this.#forged.clear()
    this.#unfinished.clear()
    this.#keptFrom.clear()
    for (const [key, value] of this.#rows.entries()) {
      if (key === HEAD) continue
      const { event } = value as unknown as EventRow
      const id = key.slice(0, key.indexOf('!'))
      this.#inspect(id, event, key === keyOf(id, 1))
      if (event.number > 2 && !this.#eventRow(id, event.number - 1)) this.#keptFrom.set(id, event.number)
      lengths.set(id, Math.max(event.number, lengths.get(id) ?? 0))
    }
    return (this.#lengths = lengths)
  }
}

/** The maximum number of jobs that one command removes. */
export const REMOVED_COUNT_MAX = 256

/** The maximum number of events in one append. */
const APPENDED_COUNT_MAX = 16

/** Splits events into batches that each fit in one append command. */
export function* inAppends(events: readonly JobEvent[]): Generator<readonly JobEvent[]> {
  let batch: JobEvent[] = []
  let bytes = 0
  for (const event of events) {
    const more = plainBytes(event as unknown as Plain, APPEND_BYTES_MAX)
    if (
      batch.length === APPENDED_COUNT_MAX ||
      (batch.length > 0 && (bytes + more > APPEND_BYTES_MAX || event.type === 'compacted'))
    ) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(event)
    bytes += more
  }
  if (batch.length > 0) yield batch
}

const HEAD = 'head'

/** Callbacks from a replica to its node. They must not throw. */
export interface LogListeners {
  readonly self?: PeerId
  /** Reads the monotonic clock. */
  readonly nowMs?: () => number
  /** Called when the replica learns its origin. */
  readonly onOrigin?: (origin: PeerId, jobLog: ReplicatedJobLog) => void
  /** Called with a job's log when the job is removed. */
  readonly onRemoved?: (jobId: JobId, log: readonly JobEvent[]) => void
  /** Returns whether a submission belongs in this log. If not, its job is stored but never read. */
  readonly isGenuine?: (event: JobEvent & { readonly type: 'submitted' }) => boolean
}

export interface LogHead {
  readonly mandate: Delegation
  /** The Raft index at which the leader claimed the log, or 0 before the first claim. */
  readonly epoch: number
  readonly holder?: PeerId | undefined
  /** Whether the delegation was ever extended. Nothing reads it, but it is part of the replicated state. */
  readonly wasExtended?: boolean | undefined
}

interface EventRow {
  readonly epoch: number
  readonly serial: number
  readonly event: JobEvent
}

const epoch = shape.integer(0)
const serial = shape.integer(1)
const event = (value: unknown): JobEvent => parseJobEvent(value)
const headShape = shape.record({
  mandate: delegationShape,
  epoch,
  holder: shape.optional(shape.peerId),
  wasExtended: shape.optional(shape.boolean),
})
const eventRow = shape.record({ epoch, serial, event })
const row = ((value: unknown, path: string) =>
  typeof value === 'object' && value !== null && 'mandate' in value
    ? headShape(value, path)
    : eventRow(value, path)) as unknown as shape.Shape<DefinedValue>

const logCommand = shape.union({
  /** An extended delegation is replaced only if `replaces` is the signature of its last link. */
  found: shape.record({ mandate: delegationShape, replaces: shape.optional(signatureShape) }),
  /** Sets the extensions of the delegation that the origin has signed with `signature`. */
  extend: shape.record({ epoch, signature: signatureShape, extensions: extensionsShape }),
  /** Makes the sender the only writer, under a new epoch. It `adopts` the log of a retired origin without a delegation. */
  lead: shape.record({ adopts: shape.optional(shape.boolean) }),
  append: shape.record({ epoch, serial, jobId, events: shape.list(event, APPENDED_COUNT_MAX) }),
  remove: shape.record({ epoch, jobId, others: shape.optional(shape.list(jobId, REMOVED_COUNT_MAX)) }),
})
export type LogCommand = ReturnType<typeof logCommand>

/** The current leader and its epoch. */
export const logReply = shape.record({ epoch, holder: shape.optional(shape.peerId) })
export type LogReply = ReturnType<typeof logReply>

function keyOf(id: JobId, number: number): string {
  return `${id}!${number}`
}
