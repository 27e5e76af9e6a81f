import { join } from 'node:path'
import { z } from '@hono/zod-openapi'
import type { Host } from '../../../overlay/contract/index.ts'
import { parseBytes, RoostError } from '../../../overlay/index.ts'

/** Tape is efficient with large files, but recalling one file fetches its whole bundle. */
const BUNDLE_BYTES = 2 ** 30

export const archiveNameSchema = z.string().regex(/^[a-z0-9][a-z0-9-]{0,31}$/, 'expected up to 32 of a-z, 0-9 and -')

/** One entry of `plugins.xfs.archives`. */
export interface Archive {
  readonly name: string
  /** A program and its arguments, in which `{file}` is a local file and `{name}` its name in the archive. */
  readonly put: readonly string[]
  readonly get: readonly string[]
  /** The names or ids of those who may archive here, besides the machine's owner. */
  readonly members: readonly string[] | 'all'
  /** The directory for bundles on their way to or from the archive. */
  readonly spool: string
  readonly bundleBytes: number
}

const command = z
  .array(z.string(), 'expected a list with a program and its arguments')
  .refine(
    (words) => ['{file}', '{name}'].every((field) => words.slice(1).some((word) => word.includes(field))),
    'expected {file} and {name} among the arguments',
  )
const archiveSchema = z
  .strictObject({
    rclone: z.string().min(1).optional(),
    put: command.optional(),
    get: command.optional(),
    members: z.union([z.literal('all'), z.array(z.string())], 'expected `all` or a list of members').default([]),
    spool: z.string().startsWith('/', 'expected an absolute path').optional(),
    bundle: z
      .unknown()
      .refine((size) => (parseBytes(size) ?? 0) > 0, 'expected a size such as 4GiB')
      .optional(),
  })
  .refine(({ rclone, put, get }) => (rclone ? !put && !get : put && get), 'expected either rclone, or put and get')

/** Reads the archives from this machine's configuration. Throws `CONFIG_MALFORMED`. */
export function readArchives({ config, dataDir }: Pick<Host, 'config' | 'dataDir'>): ReadonlyMap<string, Archive> {
  const { data, error } = z.record(archiveNameSchema, archiveSchema).safeParse(config['archives'] ?? {})
  if (error) {
    const { path, message } = error.issues[0]!
    throw new RoostError('CONFIG_MALFORMED', `${['plugins.xfs.archives', ...path].join('.')}: ${message}`)
  }
  return new Map(
    Object.entries(data).map(([name, { rclone = '', put, get, members, spool, bundle }]) => {
      const remote = /[:/]$/.test(rclone) ? `${rclone}{name}` : `${rclone}/{name}`
      const archive: Archive = {
        name,
        put: put ?? ['rclone', 'copyto', '--', '{file}', remote],
        get: get ?? ['rclone', 'copyto', '--', remote, '{file}'],
        members,
        spool: spool ?? join(dataDir, 'transfers'),
        bundleBytes: parseBytes(bundle) ?? BUNDLE_BYTES,
      }
      return [name, archive]
    }),
  )
}
