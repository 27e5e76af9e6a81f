import { z } from '@hono/zod-openapi'
import {
  BATCH_COUNT_MAX,
  CONSISTENCIES,
  COPIES_COUNT_MAX,
  PATH_CHARS_MAX,
  PLACEMENT_CHARS_MAX,
  RETENTION_MS_MAX,
  SCHEDULE_MS_MIN,
  SCHEDULED_COUNT_MAX,
  STRIPE_COUNT_MAX,
  WHERE_CHARS_MAX,
} from '../protocol/index.ts'

/** Request and response schemas of the file routes. Timestamps are Unix milliseconds. */

const text = z.string()
const count = z.int().min(0)
const peer = z.string().max(64)
const mode = z.int().min(0).max(0o7777).openapi({ description: 'Unix permission bits, as a number.' })
const path = text.min(1).max(PATH_CHARS_MAX).openapi({ description: 'The path within the volume.' })

const forMs = z.int().min(1).max(RETENTION_MS_MAX).openapi({ description: 'The duration from now, in milliseconds.' })

export const volumeParamsSchema = z.object({ volume: text.min(1).max(64) })

const keyId = text
  .regex(/^[0-9a-f]{32}$/)
  .openapi({ description: 'Identifies the key of an encrypted volume without revealing it.' })

export const scheduleSchema = z
  .object({
    everyMs: forMs.min(SCHEDULE_MS_MIN).openapi({ description: 'The period.' }),
    keptCount: z.int().min(1).max(SCHEDULED_COUNT_MAX),
  })
  .openapi({ description: 'Takes a snapshot in each period with changes, and keeps the newest `keptCount`.' })

export const tuningFields = {
  trashMs: count.max(RETENTION_MS_MAX).exactOptional().openapi({
    description: 'How long removed and overwritten files are kept; 0 for not at all. New volumes keep a day.',
  }),
  where: text
    .max(PLACEMENT_CHARS_MAX)
    .exactOptional()
    .openapi({ description: 'An expression that selects the machines that store the data; empty for all.' }),
  allowsOffline: z
    .boolean()
    .exactOptional()
    .openapi({ description: 'Whether a machine without a quorum uses its own copies, and merges its changes later.' }),
  consistency: z.enum(CONSISTENCIES).exactOptional(),
  stripeCount: count
    .max(STRIPE_COUNT_MAX)
    .exactOptional()
    .openapi({ description: 'The number of stores that each copy of a file is striped across; 0 for all.' }),
  spareCount: count
    .max(COPIES_COUNT_MAX)
    .exactOptional()
    .openapi({ description: 'Extra copies allowed on nodes where queued jobs need the file.' }),
}

export const volumeSchema = z
  .object({
    name: text,
    id: text,
    owner: peer,
    creator: peer.optional().openapi({ description: 'The former owner, after a handover.' }),
    copiesCount: count.openapi({ description: 'The number of copies of each object.' }),
    quorumCount: count.openapi({ description: 'The number of copies required before a write succeeds.' }),
    isQuorumAuto: z
      .boolean()
      .optional()
      .openapi({ description: 'Whether fewer copies suffice while no other store is up.' }),
    trashBytes: count.optional().openapi({ description: 'The size of the files in the trash.' }),
    snapshotBytes: count.optional().openapi({ description: 'The size of the versions that only snapshots keep.' }),
    hasClosedFiles: z.boolean().optional().openapi({ description: 'Whether the upgrade to 0.5 has closed any files.' }),
    wantedCopiesCount: count
      .optional()
      .openapi({ description: 'The number of copies that the volume will reach as stores join, if that is more.' }),
    quotaBytes: count.optional(),
    keyId: keyId.optional(),
    ...tuningFields,
    schedule: scheduleSchema.optional(),
    isOffline: z.boolean().optional().openapi({ description: 'Whether this node uses the volume offline.' }),
    isPrivate: z.boolean().optional().describe('Set on creation if only the owner can read the volume'),
    isNameUnchecked: z
      .boolean()
      .optional()
      .describe('Set on creation if no other machine could be asked whether the name is in use'),
    suggestsOffline: z
      .boolean()
      .optional()
      .openapi({ description: 'Set on creation if no machine is always on, and `allowsOffline` is not set.' }),
    usedBytes: count,
    inodesCount: count,
    reservations: z
      .array(z.object({ member: peer, bytes: count, leftMs: count }))
      .readonly()
      .optional()
      .openapi({ description: 'The parts of the quota that members have reserved.' }),
    bucket: text
      .optional()
      .openapi({ description: 'The name of the S3 bucket, if it differs from that of the volume.' }),
  })
  .openapi('Volume')

export const newVolumeSchema = z.object({
  name: text.min(1).max(64),
  copiesCount: z
    .int()
    .min(1)
    .max(COPIES_COUNT_MAX)
    .optional()
    .openapi({ description: 'Default: 3. In a smaller grid, the volume gains them as stores join.' }),
  quorumCount: z
    .int()
    .min(1)
    .max(COPIES_COUNT_MAX)
    .optional()
    .openapi({ description: 'Default: a majority of the copies, or fewer while no other store is up.' }),
  quotaBytes: count.optional(),
  keyId: keyId.optional(),
  isShared: z
    .boolean()
    .optional()
    .openapi({ description: 'Lets every member read the volume. Default: only you can.' }),
  ...tuningFields,
})

export const volumesSchema = z.object({
  volumes: z.array(text).openapi({ description: 'All known volumes, including unreachable ones.' }),
  buckets: z
    .array(z.object({ name: text, volume: text }))
    .optional()
    .openapi({ description: 'S3 buckets whose names differ from those of their volumes.' }),
  unreachable: z
    .array(z.object({ name: text, reason: text }))
    .optional()
    .openapi({ description: 'Volumes whose catalog did not answer. Absent if there are none.' }),
  isIncomplete: z
    .boolean()
    .optional()
    .openapi({ description: 'True if the directory search did not finish, so volumes may be missing.' }),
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
  version: count.openapi({ description: 'Changes whenever the contents change.' }),
  target: text.optional().openapi({ description: 'The target of a symbolic link.' }),
}
const rights = z.int().min(0).max(7).openapi({ description: 'Permission bits: 4 read, 2 write, 1 execute or search.' })
const members = z.record(peer, rights)
const attributes = z.record(text.min(1).max(255), text.max(1_024))
export const entrySchema = z
  .object({
    ...entryFields,
    hasSingleCopy: z
      .boolean()
      .optional()
      .openapi({ description: 'Set in the reply to a write whose data reached only one machine.' }),
    attributes: attributes.optional().openapi({ description: 'User-defined attributes. Omitted from listings.' }),
    hasAcl: z.boolean().optional().openapi({ description: 'Set in listings for a directory that has an ACL.' }),
    members: members.optional().openapi({
      description:
        "ACL entries by member id, with the file's group under `group`. The mode's group bits are the mask. Omitted from listings.",
    }),
    defaults: z
      .object({ mode, members })
      .optional()
      .openapi({ description: 'The default ACL of a directory, which new entries inherit.' }),
    damagedAt: count.optional().openapi({ description: 'The offset of the first chunk known to have no good copy.' }),
    archived: z
      .enum(['copied', 'freed'])
      .optional()
      .openapi({ description: 'Set if the contents are also in an archive (`copied`), or only there (`freed`).' }),
    lifetimeMs: count.optional().openapi({ description: 'The time until this name is deleted.' }),
    pins: z
      .array(z.object({ member: peer, leftMs: count }))
      .readonly()
      .optional(),
  })
  .openapi('FileEntry')

export const lookQuerySchema = z.object({
  path,
  isLink: z.enum(['true', 'false']).optional().openapi({ description: 'Do not follow a final symbolic link.' }),
})
export const listQuerySchema = z.object({
  path,
  after: text.max(255).optional().openapi({ description: 'The last name of the previous page.' }),
})
export const entriesSchema = z.object({
  entries: z.array(z.object({ name: text, ...entryFields })),
  isWhole: z.boolean().openapi({ description: 'Whether this is the last page.' }),
})
export const namesSchema = z.object({ names: z.array(text), isWhole: entriesSchema.shape.isWhole })

export const writableQuerySchema = z.object({
  path,
  sizeBytes: z.coerce.number().int().min(0).default(0),
  ifVersion: z.coerce
    .number()
    .int()
    .min(0)
    .optional()
    .openapi({ description: 'The version to replace, or 0 for a new file.' }),
})
export const writableSchema = z.object({ refusal: z.object({ code: text, message: text, hint: text }).optional() })

export const findQuerySchema = z.object({
  path,
  where: text
    .min(1)
    .max(WHERE_CHARS_MAX)
    .openapi({ description: 'An expression, for example `size > 1GiB && run == 7`.' }),
  after: text.max(PATH_CHARS_MAX).optional().openapi({ description: 'The `next` value of the previous page.' }),
})
export const foundSchema = z.object({
  found: z
    .array(z.object({ path: text, ...entryFields }))
    .openapi({ description: 'The matches, with paths relative to the directory.' }),
  closedCount: count.openapi({ description: 'The number of directories skipped because access was denied.' }),
  next: text.optional().openapi({ description: 'Present if the search is not finished, even if this page is empty.' }),
})

export const whereSchema = z.object({
  pieces: z.array(
    z.object({
      from: count,
      hash: text.openapi({ description: 'The hash of the object. Empty for an all-zero chunk, which has no object.' }),
      bytes: count,
      stores: z.array(peer),
    }),
  ),
})

export const deliverySchema = z.object({
  path,
  ifVersion: count.optional().openapi({ description: 'Deliver the file only if it has this version.' }),
  file: text.max(PATH_CHARS_MAX).openapi({ description: "An absolute path on the daemon's machine." }),
  identity: text.max(64).openapi({ description: 'The device and inode of `file`, as printed by `stat -c %d:%i`.' }),
})

export const storesSchema = z.object({
  stores: z.array(z.object({ id: peer, freeBytes: count, zone: text.optional() })),
  fullStores: z.array(peer).optional().openapi({ description: 'The stores without free space, if any.' }),
})

export const healthSchema = z
  .object({
    atMs: count,
    objectsCount: count,
    bytes: count,
    byCopies: z
      .array(count)
      .openapi({ description: 'Element n is the number of objects with n copies on live nodes.' }),
    repairedCount: count.openapi({ description: 'The number of missing copies that the round created.' }),
    failedCount: count,
    asleepCount: count.openapi({
      description: 'The number of objects whose missing copies are all on sleeping machines.',
    }),
    singleCount: count.openapi({ description: 'The number of objects that have reached only one machine so far.' }),
    fromMs: count,
    damaged: z.object({ objectsCount: count, filesCount: count, snapshotFilesCount: count }).openapi({
      description: 'Present if data has no good copy anywhere. Search for `roost_damaged` to list the files.',
    }),
    repairing: z
      .object({ leftCount: count, leftBytes: count, leftMs: count.optional(), replaced: z.array(peer).readonly() })
      .openapi({ description: 'Present during a repair: the remaining work and the stores being replaced.' }),
    leavingCount: count.openapi({
      description: 'The number of copies on draining or excluded nodes that have not been moved yet.',
    }),
  })
  .partial()
  .openapi('VolumeHealth', { description: "Empty until the catalog's leader has checked the volume." })

const change = <Type extends string, Fields extends z.core.$ZodLooseShape>(type: Type, fields: Fields) =>
  z.object({ type: z.literal(type), ...fields })

export const removerSchema = z.int().min(1).exactOptional().openapi({
  description: 'A random number that the removals of one command share, so that `undelete` can undo exactly those.',
})

const namings = [
  change('make-directory', {
    path,
    mode: mode.optional(),
    like: z
      .object({
        volume: text.max(64),
        group: text.max(32).optional(),
        members: members.optional(),
        defaults: z.object({ mode, members }).optional(),
      })
      .optional()
      .openapi({
        description: 'The volume, group and ACLs of the directory that this is a copy of. It inherits none.',
      }),
  }),
  change('make-link', { path, target: text.min(1).max(4_096) }),
  change('link', { from: path, to: path }),
  change('rename', { from: path, to: path }),
  change('remove', {
    path,
    isDirectory: z.boolean(),
    remover: removerSchema,
  }),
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
      group: text.max(32).optional().openapi({ description: 'An empty string removes the group.' }),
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
              description: "If omitted, removes the member's entry, or the whole ACL if `of` is `mask`.",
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

export type VolumeReport = z.infer<typeof volumeSchema>
export type NewVolume = z.infer<typeof newVolumeSchema>
export type FileEntry = z.infer<typeof entrySchema>
export type FileEntries = z.infer<typeof entriesSchema>
export type WritableQuery = z.infer<typeof writableQuerySchema>
export type Writable = z.infer<typeof writableSchema>
export type FileNames = z.infer<typeof namesSchema>
export type FoundFiles = z.infer<typeof foundSchema>
export type FileChange = z.infer<typeof changeSchema>
export type NameChange = z.infer<typeof batchSchema>['changes'][number]
export type FileChunks = z.infer<typeof whereSchema>
export type VolumeHealth = z.infer<typeof healthSchema>
export type StoreList = z.infer<typeof storesSchema>
export type VolumeList = z.infer<typeof volumesSchema>
