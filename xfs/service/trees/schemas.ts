import { z } from '@hono/zod-openapi'
import { PARCELLED_BYTES_MAX, PARCELLED_COUNT_MAX, PATH_CHARS_MAX } from '../../protocol/index.ts'
import { entrySchema } from '../schemas.ts'

const { mode, modifiedMs, owner, group, members, defaults } = entrySchema.shape
const attributes = z
  .record(z.string().min(1).max(255), z.base64())
  .optional()
  .openapi({ description: 'User-defined attributes, with their values in base64.' })

export const metadataSchema = z
  .object({
    mode: mode.optional(),
    copy: z.enum(['update', 'mirror', 'restore']).optional().openapi({
      description: "Set if `mode` is that of a copy's source. Other members then gain no rights by it.",
    }),
    modifiedMs: modifiedMs.optional(),
    extended: z.object({ owner: owner.optional(), group, attributes, members, defaults }).optional().openapi({
      description:
        "Replaces the attributes, and a directory's group and ACLs. Only the volume's owner can change the owner.",
    }),
  })
  .openapi('FileMetadata')

const listedSchema = entrySchema
  .pick({
    inode: true,
    mode: true,
    owner: true,
    linksCount: true,
    sizeBytes: true,
    modifiedMs: true,
    version: true,
    target: true,
    damagedAt: true,
  })
  .extend({
    name: z.string(),
    type: z.enum(['file', 'directory', 'link', 'special']),
    group,
    attributes,
    members,
    defaults,
  })

export const subtreeSchema = z.object({
  entries: z.array(
    listedSchema.extend({
      children: z.unknown().optional().openapi({
        description: "The first page of a directory's own listing, in the same form. If it is absent, request it.",
      }),
    }),
  ),
  isComplete: z
    .boolean()
    .openapi({ description: 'If false, request the same directory with the last name as `after`.' }),
})

export const readersSchema = z.object({
  path: z.string().openapi({ description: 'The path without symbolic links.' }),
  readers: z.array(
    z.object({
      member: owner.optional().openapi({ description: 'Absent for all members who are not listed.' }),
      mayRead: z.boolean(),
      mayWrite: z.boolean(),
      as: z.enum(['volume-owner', 'owner', 'acl', 'group', 'other']),
      closedDepth: z.int().optional().openapi({
        description: 'The number of names in the path of the first directory that the member cannot enter.',
      }),
    }),
  ),
  former: z.object({ mode, group, members }).optional().openapi({
    description: 'What a file had before the upgrade to 0.5 closed it to some members.',
  }),
})
export type Readers = z.infer<typeof readersSchema>

export const smallFilesSchema = z.object({
  files: z
    .array(
      z.object({
        path: z.string().min(1).max(PATH_CHARS_MAX),
        mode: z.int().min(0).max(0o777).openapi({ description: 'The mode, if the file is new.' }),
        modifiedMs: z.int().min(0),
        contents: z.base64().max(4 * Math.ceil(PARCELLED_BYTES_MAX / 3)),
      }),
    )
    .max(PARCELLED_COUNT_MAX),
})

const bytesCount = z.coerce.number().int().min(0).default(0)
export const roomQuerySchema = z.object({
  sizeBytes: bytesCount.openapi({ description: 'What the upload adds to the sizes of the files.' }),
  dataBytes: bytesCount.openapi({ description: 'The same without holes.' }),
})

export const writtenFilesSchema = z.object({
  files: z.array(z.object({ mode: mode.optional() })),
})

export type WrittenFiles = z.infer<typeof writtenFilesSchema>
export type FileMetadata = z.infer<typeof metadataSchema>
export type SubtreeEntry = z.infer<typeof listedSchema> & { children?: Subtree }
export interface Subtree {
  readonly entries: SubtreeEntry[]
  isComplete: boolean
}
