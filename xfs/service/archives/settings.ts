import { join } from 'node:path'
import { z } from '@hono/zod-openapi'
import type { Host } from '../../../overlay/contract/index.ts'
import { parseBytes, RoostError } from '../../../overlay/index.ts'

/** Tape is efficient with large files, but recalling one file fetches its whole bundle. */
const BUNDLE_BYTES = 2 ** 30
/** More commands overlap more waiting, but each is a process and a connection. sshd drops logins beyond ten at once. */
const PARALLEL_COUNT = 8
const PARALLEL_COUNT_MAX = 256
/** A remote, with or without parameters, or an absolute path. rclone looks for anything else in its working directory. */
const RCLONE_PLACE = /^(\/|[^/\\:,]*(:|,.*:))/

export const archiveNameSchema = z.string().regex(/^[a-z0-9][a-z0-9-]{0,31}$/, 'expected up to 32 of a-z, 0-9 and -')

/** One entry of `plugins.xfs.archives`. */
export interface Archive {
  readonly name: string
  /** A program and its arguments, in which `{file}` is a local file and `{name}` its name in the archive. */
  readonly put: readonly string[]
  readonly get: readonly string[]
  /** Asks the archive to get `{name}` ready for `get`, and does not wait. */
  readonly restore: readonly string[] | undefined
  /** Tries the credentials once, where the other commands would try them again and again. */
  readonly login: readonly string[] | undefined
  /** How many bundles a transfer fetches at once. */
  readonly parallelCount: number
  /** Why nothing more may be stored. It does not stop the daemon, so that what is there can still be recalled. */
  readonly refusal: RoostError | undefined
  /** The names or ids of those who may archive here, besides the machine's owner. */
  readonly members: readonly string[] | 'all'
  /** The directory for bundles on their way to or from the archive. */
  readonly spool: string
  readonly bundleBytes: number
}

const commandWith = (...fields: readonly string[]): z.ZodType<string[]> =>
  z
    .array(z.string(), 'expected a list with a program and its arguments')
    .refine(
      (words) => fields.every((field) => words.slice(1).some((word) => word.includes(field))),
      `expected ${fields.join(' and ')} among the arguments`,
    )
const archiveSchema = z
  .strictObject({
    rclone: z.string().min(1).optional(),
    put: commandWith('{file}', '{name}').optional(),
    get: commandWith('{file}', '{name}').optional(),
    restore: commandWith('{name}').optional(),
    parallel: z.int().min(1).max(PARALLEL_COUNT_MAX).default(PARALLEL_COUNT),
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
    Object.entries(data).map(([name, { rclone = '', put, get, restore, parallel, members, spool, bundle }]) => {
      const remote = /[:/]$/.test(rclone) ? `${rclone}{name}` : `${rclone}/{name}`
      const archive: Archive = {
        name,
        put: put ?? ['rclone', 'copyto', '--', '{file}', remote],
        get: get ?? ['rclone', 'copyto', '--', remote, '{file}'],
        restore,
        login: rclone
          ? ['rclone', 'lsjson', '--stat', '--retries=1', '--low-level-retries=1', '--', remote]
          : undefined,
        parallelCount: parallel,
        refusal: rclone && !RCLONE_PLACE.test(rclone) ? relativePathError(name, rclone) : undefined,
        members,
        spool: spool ?? join(dataDir, 'transfers'),
        bundleBytes: parseBytes(bundle) ?? BUNDLE_BYTES,
      }
      return [name, archive]
    }),
  )
}

function relativePathError(name: string, path: string): RoostError {
  const message = `plugins.xfs.archives.${name}.rclone: ${path} is neither REMOTE:PATH nor an absolute path`
  return new RoostError('CONFIG_MALFORMED', message, { hint: relativePathHint(name) })
}

/** Says how to replace a relative path without losing the bundles that were stored through it. */
export function relativePathHint(name: string): string {
  return (
    `name a remote or an absolute path in plugins.xfs.archives.${name} or its rclone remote, and restart the daemon; ` +
    "earlier bundles are below the daemon's working directory at the time, such as the home directory, so copy them to the new place"
  )
}
