import { shape, type PeerId, type ShapeOf } from '../env/index.ts'
import { ERROR_CODES, EXIT, type ErrorCode } from '../error/index.ts'
import { AUDIT_ARGS_CHARS_MAX } from './routes.ts'

/** Something that a member or a node did. It must not contain secrets: other owners' machines store it. */
export interface AuditEvent {
  /** A dotted name, such as `job.cancel`. */
  readonly action: string
  /** The id of the member who acted. Leave it out unless it has been authenticated. */
  readonly member?: PeerId | undefined
  /** What was acted on. Ids of members and nodes are shown as names, here and in `detail`. */
  readonly object?: string | undefined
  readonly detail?: string | undefined
  /** Further objects of the same step. They share one record, and a search shows each as an event of its own. */
  readonly others?: readonly Pick<AuditEvent, 'object' | 'detail'>[] | undefined
  /** The node that sent the request. Default: this one. */
  readonly from?: PeerId | undefined
  /** An error code. Default: `ok`. */
  readonly result?: string | undefined
  /** Identifies an event that may be recorded repeatedly or by several nodes, so that it is shown once. */
  readonly id?: string | undefined
  /** The Unix time of an event in the past. Default: now. */
  readonly atMs?: number | undefined
}

/** A node's audit log, as plugins see it. Neither method throws or waits for the network. */
export interface Audit {
  /** Records an event that is not an HTTP request. The daemon records those itself. */
  record(event: AuditEvent): void
  /** Adds to the record of the HTTP request being handled, if its route is declared as `signed` for this action. */
  describe(signed: string, details: Partial<Pick<AuditEvent, 'action' | 'member' | 'object' | 'detail'>>): void
}

export const AUDIT_TEXT_CHARS_MAX = 512

/** The most `others` in one record. */
export const AUDIT_OTHERS_COUNT_MAX = 256

const text = shape.text(AUDIT_TEXT_CHARS_MAX)
const objectFields = { object: shape.optional(text), detail: shape.optional(text) }
export const auditTime = shape.integer(0, 8e15)

export const auditRecordShape = shape.record({
  id: text,
  atMs: auditTime,
  action: text,
  result: text,
  member: shape.optional(shape.peerId),
  ...objectFields,
  others: shape.optional(shape.list(shape.record(objectFields), AUDIT_OTHERS_COUNT_MAX)),
  from: shape.optional(shape.peerId),
  /** The listener of a local request (see `Caller.via`), or `console`. */
  via: shape.optional(text),
  /** The id that all requests of one CLI command share. */
  command: shape.optional(text),
  /** That command's arguments, if they cannot contain secrets. */
  args: shape.optional(shape.list(shape.text(AUDIT_ARGS_CHARS_MAX), AUDIT_ARGS_CHARS_MAX)),
})
export type AuditRecord = ShapeOf<typeof auditRecordShape>

/** One event of a record, with the node that signed it. Roster statements are signed by members, and have no node. */
export type AuditEntry = Omit<AuditRecord, 'others'> & { readonly node?: PeerId }

/** Returns the number of events in a record. */
export function eventsCountOf({ others }: Pick<AuditEvent, 'others'>): number {
  return 1 + (others?.length ?? 0)
}

export const AUDIT_COUNT_MAX = 10_000

export const auditQueryShape = shape.record({
  member: shape.optional(shape.peerId),
  /** Matches the node that recorded an action, or the one that it came from. */
  node: shape.optional(shape.peerId),
  /** A whole action, or some of its dotted parts. */
  action: shape.optional(text),
  object: shape.optional(text),
  /** `ok`, `failed`, `denied` or an error code. */
  result: shape.optional(text),
  text: shape.optional(text),
  sinceMs: shape.optional(auditTime),
  untilMs: shape.optional(auditTime),
  /** Selects what members asked of their own daemons, leaving out what nodes and jobs then did for them. */
  isDirect: shape.optional(shape.boolean),
  /** How many of the newest matches are wanted. */
  count: shape.integer(1, AUDIT_COUNT_MAX),
})
export type AuditQuery = ShapeOf<typeof auditQueryShape>

/** Returns whether an error code means that the caller was not allowed to do something. */
export function isRefusal(code: string): boolean {
  return /QUOT/.test(code) || (Object.hasOwn(ERROR_CODES, code) && ERROR_CODES[code as ErrorCode].exit === EXIT.denied)
}

/** Returns whether a query selects an entry. `withNames` replaces the ids in a text, so that names match too. */
export function matchesAudit(entry: AuditEntry, query: AuditQuery, withNames: (text: string) => string): boolean {
  const { member, node, action, sinceMs = 0, untilMs = Infinity } = query
  const contains = (wanted: string | undefined, textOf: () => string): boolean =>
    wanted === undefined || `${textOf()}\n${withNames(textOf())}`.toLowerCase().includes(wanted.toLowerCase())
  return (
    entry.atMs >= sinceMs &&
    entry.atMs <= untilMs &&
    (member === undefined || entry.member === member) &&
    (node === undefined || entry.node === node || entry.from === node) &&
    (action === undefined ||
      [entry.action, auditActionText(entry.action)].some((name) => `.${name}.`.includes(`.${action}.`))) &&
    (!query.isDirect || (entry.via !== undefined && entry.via !== 'job')) &&
    hasResult(entry, query.result) &&
    contains(query.object, () => entry.object ?? '') &&
    contains(query.text, () =>
      Object.values({ ...entry, atMs: '' })
        .flat()
        .join(' '),
    )
  )
}

function hasResult({ result }: AuditEntry, wanted: string | undefined): boolean {
  if (wanted === 'failed') return result !== 'ok'
  return wanted === 'denied' ? isRefusal(result) : wanted === undefined || result === wanted
}

/** Returns a key that is equal for records of the same event. It covers the content, so no record can hide another. */
export function eventKeyOf({ id, member, action, object, detail, result }: AuditRecord): string {
  return JSON.stringify([id, member, action, object, detail, result])
}

/** Formats an action. A route that declares none is recorded as `POST /fleet/targets`, and shown as `fleet.targets`. */
export function auditActionText(action: string): string {
  const [, method = '', path] = /^([A-Z]+) \/(.+)$/.exec(action) ?? []
  if (path === undefined) return action
  const verb = method === 'GET' || method === 'POST' ? [] : [method.toLowerCase()]
  return [...path.split('/').filter((part) => /^\w/.test(part)), ...verb].join('.')
}
