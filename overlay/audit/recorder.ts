import { Mutex, type Runtime } from '../env/index.ts'
import { BATCH_CHARS_MAX, BATCH_RECORDS_MAX, OUTSIDERS } from './batch.ts'
import type { ChainStore } from './chain-store.ts'
import type { AuditPorts } from './ports.ts'
import { chainSuffixOf } from './reclaim.ts'
import {
  AUDIT_OTHERS_COUNT_MAX,
  AUDIT_TEXT_CHARS_MAX,
  auditRecordShape,
  eventsCountOf,
  type AuditEvent,
  type AuditRecord,
} from './record.ts'
import { asciiJson, redactTickets } from './routes.ts'

/** An event together with what the daemon knows about the local request behind it. */
export type RequestEvent = AuditEvent & { readonly [Key in 'via' | 'command' | 'args']?: AuditRecord[Key] | undefined }

/** The most failures of one subject that are recorded per minute. Further ones are only counted. */
export const FAILURES_PER_MINUTE_MAX = 120
/** The most events that wait for a failing disk. Further ones are only counted. */
const PENDING_COUNT_MAX = 50_000
/** A longer record with several objects is split. */
const SHARED_CHARS_MAX = BATCH_CHARS_MAX / 4

interface Pending {
  readonly record: AuditRecord
  readonly line: string
}

/**
 * Writes each event to a journal at once, and later moves the journal into signed batches. A request therefore costs one
 * small write, but no signature and no fsync.
 */
export class Recorder {
  readonly #runtime: Runtime
  readonly #ports: AuditPorts
  readonly #store: ChainStore
  readonly #mutex = new Mutex()
  readonly #pending = new Set<Pending>()
  #pendingCount = 0
  readonly #skipped = new Map<string, { readonly event: AuditEvent; readonly count: number }>()
  #failures = { sinceMs: -Infinity, counts: new Map<string, number>() }

  /** Recovers the journal. Records that were already in a batch are repeated, and searches show them once. */
  constructor(runtime: Runtime, ports: AuditPorts, store: ChainStore) {
    this.#runtime = runtime
    this.#ports = ports
    this.#store = store
    for (const line of ports.disk.journal.read().split('\n'))
      try {
        if (line !== '') this.#keep({ record: auditRecordShape(JSON.parse(line), 'record'), line })
      } catch {
        // A crash cut this line short.
      }
  }

  /** Throws if the event is invalid or the journal cannot be written. In the latter case it stays in memory. */
  record(event: RequestEvent): void {
    const subject = this.#subjectOf(event)
    const isOk = (event.result ?? 'ok') === 'ok'
    if (this.#pendingCount < PENDING_COUNT_MAX && (isOk || this.#takeFailure(subject))) return this.#add(event)
    this.#skipped.set(subject, { event, count: (this.#skipped.get(subject)?.count ?? 0) + eventsCountOf(event) })
  }

  /** Resolves once all earlier records are in durable batches. */
  flush(): Promise<void> {
    return this.#mutex.run(async () => {
      for (const [subject, { event, count }] of this.#pendingCount < PENDING_COUNT_MAX ? this.#skipped : []) {
        this.#skipped.delete(subject)
        const { member, from, result, action } = event
        this.#add({ action: 'audit.skip', member, from, result, detail: `${count} more, the last of them ${action}` })
      }
      if (this.#pending.size === 0) return
      for (const [chain, pending] of Map.groupBy(this.#pending, ({ record }) => this.#chainOf(record))) {
        await this.#store.extend(chain, inBatches(pending))
        for (const one of pending) {
          this.#pending.delete(one)
          this.#pendingCount -= eventsCountOf(one.record)
        }
      }
      this.#ports.disk.journal.replace([...this.#pending].map(({ line }) => `\n${line}`).join(''))
    })
  }

  #add(event: RequestEvent): void {
    const { rng, wallMs } = this.#runtime
    const filled = {
      ...event,
      id: event.id ?? [rng.next(), rng.next()].map((part) => part.toString(16).padStart(8, '0')).join(''),
      atMs: Math.floor(Math.min(event.atMs ?? wallMs, wallMs)),
      result: event.result ?? 'ok',
    }
    const objects = [event, ...(event.others ?? [])].map(({ object, detail }) => ({
      object: clipAuditText(object),
      detail: clipAuditText(detail),
    }))
    const added = recordsOf(filled, objects)
    for (const one of added) this.#keep(one)
    this.#ports.disk.journal.append(added.map(({ line }) => `\n${line}`).join(''))
  }

  #keep(one: Pending): void {
    this.#pending.add(one)
    this.#pendingCount += eventsCountOf(one.record)
  }

  #takeFailure(subject: string): boolean {
    const { nowMs } = this.#runtime
    if (nowMs - this.#failures.sinceMs >= 60_000) this.#failures = { sinceMs: nowMs, counts: new Map() }
    const count = (this.#failures.counts.get(subject) ?? 0) + 1
    this.#failures.counts.set(subject, count)
    return count <= FAILURES_PER_MINUTE_MAX
  }

  #subjectOf({ member, from = this.#runtime.self }: AuditEvent): string {
    return member ?? (this.#ports.sponsorOf(from) === undefined ? OUTSIDERS : from)
  }

  #chainOf(record: AuditRecord): string {
    const kind = record.result !== 'ok' ? 'failed' : (/^(job|fs)\./.exec(record.action)?.[1] ?? 'other')
    return `${this.#runtime.self}.${this.#subjectOf(record)}.${kind}${chainSuffixOf(this.#ports.restoredAtMs)}`
  }
}

/** Redacts a text and shortens it to fit a record, keeping both ends. An empty text becomes undefined. */
export function clipAuditText(given = ''): string | undefined {
  const text = redactTickets(given)
  if (text.length <= AUDIT_TEXT_CHARS_MAX) return text || undefined
  return `${text.slice(0, AUDIT_TEXT_CHARS_MAX / 2 - 3)}...${text.slice(-AUDIT_TEXT_CHARS_MAX / 2)}`
}

/** Returns the records of an event that has these objects: one, unless that would be too large. */
function recordsOf(event: RequestEvent, objects: NonNullable<AuditEvent['others']>): Pending[] {
  if (objects.length <= AUDIT_OTHERS_COUNT_MAX) {
    const others = objects.length > 1 ? objects.slice(1) : undefined
    const record = auditRecordShape({ ...event, ...objects[0], others }, 'event')
    const line = asciiJson(record)
    if (!others || line.length <= SHARED_CHARS_MAX) return [{ record, line }]
  }
  const half = objects.length >> 1
  return [...recordsOf(event, objects.slice(0, half)), ...recordsOf(event, objects.slice(half))]
}

/** Splits records into batches. A record takes less than half of `BATCH_CHARS_MAX`. */
function inBatches(pending: readonly Pending[]): AuditRecord[][] {
  const groups: AuditRecord[][] = []
  let group: AuditRecord[] = []
  let chars = Infinity
  for (const { record, line } of pending) {
    if (chars > BATCH_CHARS_MAX / 2 || group.length === BATCH_RECORDS_MAX) {
      groups.push((group = []))
      chars = 0
    }
    group.push(record)
    chars += line.length
  }
  return groups
}
