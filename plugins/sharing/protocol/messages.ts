import { shape, type Shape, type ShapeOf } from '../../../overlay/index.ts'
import { BATCH_COUNT_MAX, KEY_CHARS_MAX, PAGE_COUNT_MAX, TTL_MS_MAX, VALUE_BYTES_MAX } from './limits.ts'

const key = shape.text(KEY_CHARS_MAX)
const revision = shape.integer()
const ttlMs = shape.integer(1, TTL_MS_MAX)
const batch = <Item>(item: Shape<Item>): Shape<readonly Item[]> => shape.list(item, BATCH_COUNT_MAX)

/** Values travel as JSON text, which keeps their numbers and the order of their fields. */
const json = shape.text(VALUE_BYTES_MAX)
/** What members other than the owner may do. */
const others = shape.oneOf('none', 'read', 'write')
/** Version 0 stands for an object that does not exist. */
const versions = batch(shape.record({ key, version: revision }))
/** The member for whom the sending node acts. */
const by = shape.peerId
const origin = { by, job: shape.optional(shape.text(64)), wallMs: shape.integer() }

const commands = {
  create: shape.record({ by, others, isOwned: shape.boolean }),
  configure: shape.record({ by, others }),
  remove: shape.record({ by, isForced: shape.boolean }),
  transact: shape.record({
    by,
    conditions: versions,
    writes: batch(
      shape.union({
        put: shape.record({ key, json, ttlMs: shape.optional(ttlMs) }),
        delete: shape.record({ key }),
        renew: shape.record({ key, ttlMs }),
      }),
    ),
  }),
  publish: shape.record({ ...origin, topic: key, messages: batch(json) }),
  /** Advances the group's time, which expires objects. */
  tick: shape.record({}),
}
const spaceCommand = shape.union(commands)

/** A command is for the space that has its group's name, unless `personal` directs it to that of a member. */
export const groupCommand = shape.union({
  ...commands,
  personal: shape.record({ member: shape.peerId, request: spaceCommand }),
})

const filter = shape.union({
  topic: shape.record({ name: key }),
  key: shape.record({ name: key }),
  prefix: shape.record({ name: key }),
})

const queries = {
  info: shape.record({}),
  /** Asks for the objects whose versions differ from those that the reader has. */
  get: shape.record({ by, known: versions }),
  list: shape.record({ by, prefix: key, after: shape.optional(key), count: shape.integer(1, PAGE_COUNT_MAX) }),
  history: shape.record({ by, filter, after: shape.optional(revision) }),
}
const spaceQuery = shape.union(queries)

export const groupQuery = shape.union({
  ...queries,
  personal: shape.record({ member: shape.peerId, request: spaceQuery }),
  /** Lists the personal spaces, in the order of their members' ids. */
  members: shape.record({ after: shape.optional(shape.peerId) }),
})

const change = shape.union({
  put: shape.record({ key, json }),
  delete: shape.record({ key }),
  expire: shape.record({ key }),
})

export const historyEntry = shape.union({
  change: shape.record({ revision, changes: batch(change) }),
  message: shape.record({ revision, ...origin, topic: key, json }),
})

export const objectRow = shape.record({ json, version: revision, deadlineMs: shape.optional(shape.integer()) })
export const settingsShape = shape.record({ owner: shape.optional(shape.peerId), others })
const sharedObject = shape.record({ key, json, version: revision, expiresInMs: shape.optional(shape.integer()) })

export const spaceReply = shape.union({
  /** `failed` has the indexes of the conditions that did not hold. If there are any, nothing was written. */
  outcome: shape.record({ revision, failed: batch(shape.integer()), changesCount: shape.integer() }),
  info: shape.record({
    settings: settingsShape,
    revision,
    objectsCount: shape.integer(),
    bytes: shape.integer(),
    replicas: batch(shape.peerId),
  }),
  get: shape.record({ revision, objects: batch(sharedObject), versions: batch(revision) }),
  list: shape.record({ revision, objects: shape.list(sharedObject, PAGE_COUNT_MAX), isComplete: shape.boolean }),
  members: shape.record({
    spaces: shape.list(shape.record({ member: shape.peerId, others }), PAGE_COUNT_MAX),
    isComplete: shape.boolean,
  }),
  /** `entries` are all the matches up to `revision`. */
  history: shape.record({
    revision,
    entries: shape.list(historyEntry, PAGE_COUNT_MAX),
    isComplete: shape.boolean,
    leader: shape.peerId,
  }),
})

export type SpaceCommand = ShapeOf<typeof spaceCommand>
export type SpaceQuery = ShapeOf<typeof spaceQuery>
export type GroupCommand = ShapeOf<typeof groupCommand>
export type GroupQuery = ShapeOf<typeof groupQuery>
export type SpaceReply = ShapeOf<typeof spaceReply>
export type CommandOf<Type> = Extract<SpaceCommand, { readonly type: Type }>
export type QueryOf<Type> = Extract<SpaceQuery, { readonly type: Type }>
export type ReplyOf<Type> = Extract<SpaceReply, { readonly type: Type }>
export type Write = CommandOf<'transact'>['writes'][number]
export type Change = ShapeOf<typeof change>
export type Filter = ShapeOf<typeof filter>
export type HistoryEntry = ShapeOf<typeof historyEntry>
export type ObjectRow = ShapeOf<typeof objectRow>
export type Settings = ShapeOf<typeof settingsShape>
export type SharedObject = ShapeOf<typeof sharedObject>
