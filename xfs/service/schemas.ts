import { z } from '@hono/zod-openapi'
import {
  BATCH_COUNT_MAX,
  CONSISTENCIES,
  COPIES_COUNT_MAX,
  PATH_CHARS_MAX,
  RETENTION_MS_MAX,
  STRIPE_COUNT_MAX,
  WHERE_CHARS_MAX,
} from '../protocol/index.ts'

/** What the routes take and give. Times are Unix milliseconds. */

const text = z.string()
const count = z.int().min(0)
const peer = z.string().max(64)
const mode = z.int().min(0).max(0o7777).openapi({ description: 'Permissions, as `chmod` has them, as a plain number.' })
const path = text.min(1).max(PATH_CHARS_MAX).openapi({ description: 'From the root of the volume.' })

const forMs = z.int().min(1).max(RETENTION_MS_MAX).openapi({ description: 'From now on, in milliseconds.' })

export const volumeParamsSchema = z.object({ volume: text.min(1).max(64) })

const keyId = text
  .regex(/^[0-9a-f]{32}$/)
  .openapi({ description: 'Of an encrypted volume: tells its key from others, and nothing else of it.' })

export const tuningFields = {
  consistency: z.enum(CONSISTENCIES).exactOptional(),
  stripeCount: count
    .max(STRIPE_COUNT_MAX)
    .exactOptional()
    .openapi({ description: 'Stores over which one copy of a file is spread; 0 for all.' }),
  spareCount: count
    .max(COPIES_COUNT_MAX)
    .exactOptional()
    .openapi({ description: 'More copies that a file may get where jobs wait for it.' }),
}

export const volumeSchema = z
  .object({
    name: text,
    id: text,
    owner: peer,
    copiesCount: count.openapi({ description: 'Stores that are to have each object.' }),
    quorumCount: count.openapi({ description: 'Stores that have each object before a write counts.' }),
    quotaBytes: count.optional(),
    keyId: keyId.optional(),
    ...tuningFields,
    usedBytes: count,
    inodesCount: count,
    reservations: z
      .array(z.object({ member: peer, bytes: count, leftMs: count }))
      .readonly()
      .optional()
      .openapi({ description: 'What is kept of the quota for single members.' }),
  })
  .openapi('Volume')

export const newVolumeSchema = z.object({
  name: text.min(1).max(64),
  copiesCount: z
    .int()
    .min(1)
    .max(COPIES_COUNT_MAX)
    .optional()
    .openapi({ description: 'Without it three, or as many as there are stores.' }),
  quorumCount: z
    .int()
    .min(1)
    .max(COPIES_COUNT_MAX)
    .optional()
    .openapi({ description: 'Without it more than half of them.' }),
  quotaBytes: count.optional(),
  keyId: keyId.optional(),
  ...tuningFields,
})

export const volumesSchema = z.object({
  volumes: z.array(text).openapi({ description: 'All known volumes, including unreachable ones.' }),
  unreachable: z
    .array(z.object({ name: text, reason: text }))
    .optional()
    .openapi({ description: 'Volumes whose catalog did not answer. Absent if there are none.' }),
  downNodes: z
    .array(text)
    .optional()
    .openapi({ description: 'Names of nodes that are down, if any. Volumes known only to them are not listed.' }),
})

const entryFields = {
  inode: count,
  type: z.enum(['file', 'directory', 'link']),
  mode,
  owner: peer,
  group: text.optional(),
  linksCount: count,
  sizeBytes: count,
  modifiedMs: count,
  changedMs: count,
  version: count.openapi({ description: 'Another one as soon as the file has other bytes.' }),
  target: text.optional().openapi({ description: 'Of a symbolic link: where it leads.' }),
}
const rights = z.int().min(0).max(7).openapi({ description: 'A digit of a mode: 4 to read, 2 to write, 1 to enter.' })
const members = z.record(peer, rights)
const attributes = z.record(text.min(1).max(255), text.max(1_024))
export const entrySchema = z
  .object({
    ...entryFields,
    attributes: attributes.optional().openapi({ description: 'What people have set, where one thing was asked for.' }),
    members: members.optional().openapi({
      description:
        'What single members may do, and under `group` its group, and no more than the middle digit of the mode; where one thing was asked for.',
    }),
    defaults: z
      .object({ mode, members })
      .optional()
      .openapi({ description: 'Of a directory: what is new in it begins with that.' }),
    lifetimeMs: count.optional().openapi({ description: 'After so long this name goes.' }),
    pins: z
      .array(z.object({ member: peer, leftMs: count }))
      .readonly()
      .optional(),
  })
  .openapi('FileEntry')

export const lookQuerySchema = z.object({
  path,
  isLink: z.enum(['true', 'false']).optional().openapi({ description: 'Of a symbolic link itself.' }),
})
export const listQuerySchema = z.object({
  path,
  after: text.max(255).optional().openapi({ description: 'Only names after this one: the last of the page before.' }),
})
export const entriesSchema = z.object({
  entries: z.array(z.object({ name: text, ...entryFields })),
  isWhole: z.boolean().openapi({ description: 'Whether there are no more after these.' }),
})
export const namesSchema = z.object({ names: z.array(text), isWhole: entriesSchema.shape.isWhole })

export const findQuerySchema = z.object({
  path,
  where: text.min(1).max(WHERE_CHARS_MAX).openapi({ description: 'An expression: `size > 1GiB && run == 7`.' }),
  after: text.max(PATH_CHARS_MAX).optional().openapi({ description: 'The `next` of the page before.' }),
})
export const foundSchema = z.object({
  found: z.array(z.object({ path: text, ...entryFields })).openapi({ description: 'Paths are from the directory on.' }),
  closedCount: count.openapi({ description: 'Directories that this member may not list, and that were passed by.' }),
  next: text.optional().openapi({ description: 'Where there is more to look at; a page may well be empty.' }),
})

export const whereSchema = z.object({
  pieces: z.array(
    z.object({
      from: count,
      hash: text.openapi({ description: 'Of the object; empty for what is all zeros and has none.' }),
      bytes: count,
      stores: z.array(peer),
    }),
  ),
})

export const deliverySchema = z.object({
  path,
  ifVersion: count.optional().openapi({ description: 'No other is delivered.' }),
  file: text.max(PATH_CHARS_MAX).openapi({ description: 'An absolute path of this machine.' }),
  identity: text.max(64).openapi({ description: 'Of that file, as `stat -c %d:%i` prints it.' }),
})

export const storesSchema = z.object({
  stores: z.array(z.object({ id: peer, freeBytes: count, zone: text.optional() })),
})

export const healthSchema = z
  .object({
    atMs: count,
    objectsCount: count,
    bytes: count,
    byCopies: z
      .array(count)
      .openapi({ description: 'Objects with no copy at a node that is there, with one, with two, ...' }),
    repairedCount: count.openapi({ description: 'Copies that were missing and were made in that round.' }),
    failedCount: count,
    fromMs: count,
    repairing: z
      .object({ leftCount: count, leftBytes: count, leftMs: count.optional(), replaced: z.array(peer).readonly() })
      .openapi({ description: 'While copies are being made: what is left, and stores whose place they take.' }),
    leavingCount: count.openapi({
      description: 'Copies at nodes that are to be emptied, and that have no other place yet.',
    }),
  })
  .partial()
  .openapi('VolumeHealth', { description: 'Empty until whoever leads the catalog has gone through it.' })

const change = <Type extends string, Fields extends z.core.$ZodLooseShape>(type: Type, fields: Fields) =>
  z.object({ type: z.literal(type), ...fields })

const namings = [
  change('make-directory', { path, mode: mode.optional() }),
  change('make-link', { path, target: text.min(1).max(4_096) }),
  change('link', { from: path, to: path }),
  change('rename', { from: path, to: path }),
  change('remove', { path, isDirectory: z.boolean() }),
] as const

export const batchSchema = z.object({ changes: z.array(z.discriminatedUnion('type', namings)).max(BATCH_COUNT_MAX) })

export const changeSchema = z
  .discriminatedUnion('type', [
    ...namings,
    change('copy', { from: path, to: path }),
    change('set', {
      path,
      mode: mode.optional(),
      owner: peer.optional(),
      group: text.max(32).optional().openapi({ description: 'Empty for none.' }),
      modifiedMs: count.optional(),
      sizeBytes: count.optional(),
    }),
    change('set-access', {
      path,
      changes: z
        .array(
          z.object({
            of: z.enum(['owner', 'member', 'group', 'mask', 'other']),
            member: peer.optional(),
            isDefault: z.boolean(),
            rights: rights.optional().openapi({
              description: 'Without them a member goes from the list, and with `mask` the whole list.',
            }),
          }),
        )
        .min(1)
        .max(64),
    }),
    change('set-attributes', { path, given: attributes.optional(), gone: z.array(text.max(255)).max(16).optional() }),
    change('pin', { path, forMs }),
    change('unpin', { path, isAll: z.boolean() }),
    change('set-lifetime', { path, forMs: forMs.optional() }),
    change('reserve', { path, bytes: z.int().min(1), forMs }),
    change('unreserve', { path, isAll: z.boolean() }),
  ])
  .openapi('FileChange')

export const errorSchema = z.object({ error: z.looseObject({ code: text, message: text, hint: text }) })

export type VolumeReport = z.infer<typeof volumeSchema>
export type NewVolume = z.infer<typeof newVolumeSchema>
export type FileEntry = z.infer<typeof entrySchema>
export type FileEntries = z.infer<typeof entriesSchema>
export type FileNames = z.infer<typeof namesSchema>
export type FoundFiles = z.infer<typeof foundSchema>
export type FileChange = z.infer<typeof changeSchema>
export type NameChange = z.infer<typeof batchSchema>['changes'][number]
export type FilePieces = z.infer<typeof whereSchema>
export type VolumeHealth = z.infer<typeof healthSchema>
export type StoreList = z.infer<typeof storesSchema>
export type VolumeList = z.infer<typeof volumesSchema>
