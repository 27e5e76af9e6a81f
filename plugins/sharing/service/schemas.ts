import { z } from '@hono/zod-openapi'
import {
  BATCH_COUNT_MAX,
  KEY_CHARS_MAX,
  OLD_DEFAULT_SPACE,
  PAGE_COUNT_MAX,
  SPACE_NAME,
  TTL_MS_MAX,
} from '../protocol/index.ts'

/** Builds the schemas of the routes. This waits for the first request, because they take memory. */
export function createSchemas() {
  const [text, count] = [z.string(), z.int().min(0)]
  const nameRule = 'use 1 to 24 characters from a-z, 0-9 and "-", with no "-" at either end'
  const newName = text.regex(SPACE_NAME, nameRule)
  const space = text
    .max(KEY_CHARS_MAX)
    .refine((name) => SPACE_NAME.test(name) || name === OLD_DEFAULT_SPACE || /^@./.test(name), nameRule)
    .describe("A space's name. `default` is your own default space, and `@MEMBER` is that of a member.")
  const prefix = text.max(KEY_CHARS_MAX)
  const key = prefix.refine(
    (name) => !/^\.{0,2}$|[\p{Cc}\p{Cs}]/u.test(name),
    'a name must not be empty, "." or "..", or contain control characters',
  )
  const value = z.unknown().nonoptional('expected a JSON value').describe('Any JSON value.')
  const version = count.describe('The revision that last wrote the object, or 0 if it must not exist.')
  const ttlMs = count.min(1).max(TTL_MS_MAX)
  const others = z.enum(['none', 'read', 'write']).describe('What members other than the owner may do.')
  const batch = <Item extends z.ZodType>(item: Item) => z.array(item).max(BATCH_COUNT_MAX)
  const inQuery = z.coerce.number().int().min(0)
  const object = z.object({ key: text, value, version: count, expiresInMs: count.optional() })
  const spaceView = z.object({
    name: text,
    owner: text.optional(),
    ownerName: text.optional(),
    others,
    revision: count,
    objectsCount: count,
    bytes: count,
    replicas: z.array(text).describe('The names of the machines that store the space.'),
  })
  const subscription = z.strictObject({
    after: inQuery.optional().describe('Start after this revision; 0 is the oldest retained one. Default: now.'),
    count: inQuery.min(1).optional().describe('End after this many entries.'),
  })
  const change = z.object({ type: z.enum(['put', 'delete', 'expire']), key: text, value: z.unknown().optional() })
  return {
    params: z.object({ space, key, topic: key }).partial(),
    nothing: z.strictObject({}),
    newSpace: z.strictObject({
      name: newName,
      others: others.optional(),
      force: z.boolean().optional().describe('Create it even if unreachable machines may have it. For admins.'),
    }),
    settings: z.strictObject({ others }),
    removal: z.strictObject({ force: z.enum(['true', 'false']).optional() }),
    put: z.strictObject({ value, ttlMs: ttlMs.optional(), ifVersion: version.optional() }),
    deletion: z.strictObject({ ifVersion: inQuery.optional() }),
    listing: z.strictObject({ prefix, after: prefix, limit: inQuery.min(1).max(PAGE_COUNT_MAX) }).partial(),
    keys: z.strictObject({ keys: batch(key) }),
    transaction: z
      .strictObject({
        if: batch(z.strictObject({ key, version })),
        put: batch(z.strictObject({ key, value, ttlMs: ttlMs.optional() })),
        delete: batch(key),
        renew: batch(z.strictObject({ key, ttlMs })),
      })
      .partial(),
    watch: subscription.extend({ key: key.optional(), prefix: prefix.optional() }),
    messages: z.strictObject({ messages: batch(value).min(1) }),
    subscription,
    registryRequest: z.union([
      z.object({ type: z.enum(['look', 'confirm']) }),
      z.object({ type: z.enum(['claim', 'release']), attempt: count }),
      z.object({ type: z.literal('create'), by: text.max(64), isForced: z.boolean() }),
    ]),
    registration: z.looseObject({ type: z.enum(['free', 'claimed', 'exists']) }),
    space: spaceView,
    spaces: z.object({ spaces: z.array(spaceView), unreachable: z.array(z.object({ name: text, reason: text })) }),
    object,
    objects: z.object({ revision: count, objects: z.array(object), next: text.optional() }),
    version: z.object({ version: count }),
    revision: z.object({ revision: count }),
    wait: z.object({ revision: count, member: text.max(64).optional() }),
    event: z.discriminatedUnion('type', [
      z.object({ type: z.literal('position'), revision: count }),
      z.object({ type: z.literal('change'), revision: count, changes: z.array(change) }),
      z.object({
        type: z.literal('message'),
        revision: count,
        topic: text,
        data: value,
        member: text,
        job: text.optional(),
        atMs: count,
      }),
      z.object({ type: z.literal('error'), error: z.object({ code: text, message: text, hint: text }) }),
    ]),
    failure: z.object({ error: z.looseObject({ code: text, message: text, hint: text }) }),
  }
}

export type Schemas = ReturnType<typeof createSchemas>
export type Json<Name extends keyof Schemas> = z.output<Schemas[Name]>
export type ObjectView = Json<'object'>
export type ObjectList = Json<'objects'>
export type SpaceView = Json<'space'>
export type SpaceList = Json<'spaces'>
export type StreamEvent = Json<'event'>
