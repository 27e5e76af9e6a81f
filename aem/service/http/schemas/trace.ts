import { z } from '@hono/zod-openapi'

/** The schemas of the routes that compare runs and trace files. `--json` prints the same replies. */

const text = z.string()
const absolutePath = text.max(4_096).regex(/^\/[^\0]*$/, 'expected an absolute path')
const omissions = z.array(text).openapi({ description: 'What could not be compared, and why.' })

const settingChange = z.object({ name: text, from: text.optional(), to: text.optional() }).openapi('SettingChange')

const fileChange = z.object({
  name: text.openapi({ description: 'A path, or `(script)`, `(items)` or `(stdout)`.' }),
  change: z.enum(['added', 'removed', 'changed', 'mode', 'unknown']).openapi({
    description:
      '`mode` if only one is executable. `unknown` for large files of one size whose hashes are of different kinds.',
  }),
  fromBytes: z.int().optional(),
  toBytes: z.int().optional(),
  patch: text
    .optional()
    .openapi({ description: 'With `patch`: the hunks of a unified diff, for texts of up to 1 MiB.' }),
})

export const diffSchema = z
  .strictObject({
    other: text.optional().openapi({ description: 'The second job. Without it, the job is compared with a folder.' }),
    directory: absolutePath
      .optional()
      .openapi({ description: 'That folder. Default: the one that the job was sent from.' }),
    patch: z.boolean().optional().openapi({ description: 'Add the changed lines of text files.' }),
  })
  .openapi('DiffRequest')

export const comparisonSchema = z
  .object({
    from: z.object({ id: text }),
    to: z.object({ id: text.optional(), directory: text.optional() }),
    settings: z.array(settingChange).openapi({
      description: '`command`, `folder`, `branch`, `commit`, `machine`, `outcome` and the fields of the job file.',
    }),
    variables: z.array(settingChange),
    inputs: z.array(fileChange),
    results: z.array(fileChange),
    omissions,
  })
  .openapi('Comparison')

export const originSchema = z.strictObject({ path: absolutePath }).openapi('OriginRequest')

export const fileOriginSchema = z
  .object({
    path: text,
    job: text.openapi({ description: 'The job or array element that wrote the file.' }),
    command: text.optional(),
    item: text.optional().openapi({ description: 'The item of an element of a sweep.' }),
    status: text.optional().openapi({ description: 'Absent if the grid no longer has the job.' }),
    machines: z.array(text).optional(),
    endedAtMs: z.number().optional(),
    directory: text.openapi({ description: 'The folder with which its inputs were compared.' }),
    branch: text.optional(),
    commit: text.optional(),
    fetchedAs: text,
    fetchedAtMs: z.number(),
    isEdited: z.boolean().openapi({ description: 'Whether the file has changed since.' }),
    isUnfinished: z.boolean().openapi({ description: 'Whether it was fetched while the job ran.' }),
    changedInputs: z.array(fileChange.extend({ writtenBy: text.optional() })),
    isCurrent: z
      .boolean()
      .optional()
      .openapi({ description: 'Whether the file and all inputs are unchanged. Absent if that is unknown.' }),
    earlier: z
      .array(z.object({ job: text, fetchedAtMs: z.number() }))
      .openapi({ description: 'Other jobs whose results have had this name, newest first.' }),
    caveats: z.array(text).openapi({ description: 'What the job may have read, and cannot be compared.' }),
    omissions,
  })
  .openapi('FileOrigin')

export type Comparison = z.infer<typeof comparisonSchema>
export type FileOrigin = z.infer<typeof fileOriginSchema>
export type FileChange = Comparison['inputs'][number]
export type SettingChange = Comparison['settings'][number]
