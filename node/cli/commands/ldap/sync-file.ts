import { dirname, resolve } from 'node:path'
import { z } from 'zod'
import { parseYaml } from '../../../../lib/common/yaml/index.ts'
import { readTextFile } from '../../../../lib/terminal/index.ts'
import { isVoName, RoostError } from '../../../../overlay/index.ts'

const FILE_BYTES_MAX = 4 * 1024 ** 2

const text = z.string().min(1)
const attribute = z.string().regex(/^[A-Za-z][A-Za-z0-9-]*$/, "expected an attribute's name")
const flag = z.stringbool({ truthy: ['true'], falsy: ['false'], error: 'expected true or false' })
const memberId = z
  .string()
  .regex(/^12D3KooW\w{44}$/, 'members choose their own names; write the id from `roost vo members --json`')

const schema = z
  .strictObject({
    url: z.string().regex(/^ldaps?:\/\/[^\s/,?@]+\/?$/, 'expected ldap://HOST[:PORT] or ldaps://HOST[:PORT]'),
    'start-tls': flag.default(true),
    'ca-file': text.optional(),
    'bind-dn': text.optional(),
    'password-file': text.optional(),
    base: text,
    'login-attribute': attribute.default('uid'),
    'id-attribute': attribute.optional(),
    users: z.record(text, memberId).optional(),
    groups: z.record(z.string().refine(isVoName), text, {
      error: ({ code }) => (code === 'invalid_key' ? 'use up to 40 letters, digits, `.`, `_` and `-`' : undefined),
    }),
    'ignore-missing': flag.default(false),
    'page-size': z.coerce.number().int().min(1).max(10_000).default(500),
  })
  .refine((file) => (file.users === undefined) !== (file['id-attribute'] === undefined), {
    error: 'expected either `users` or `id-attribute`, to say which member each LDAP user is',
  })
  .refine((file) => Object.keys(file.groups).length > 0, { path: ['groups'], error: 'expected at least one group' })
  .refine((file) => file['bind-dn'] || !file['password-file'], { path: ['password-file'], error: 'needs `bind-dn`' })

/** What to synchronise, and from where. Its paths are absolute. */
export type SyncFile = z.infer<typeof schema>

/** Reads the file of `roost vo group sync`. Throws `USAGE` if it is unreadable, or `CONFIG_MALFORMED`. */
export async function readSyncFile(file: string): Promise<SyncFile> {
  const malformed = (message: string): RoostError =>
    new RoostError('CONFIG_MALFORMED', `${file}: ${message}`, {
      hint: 'see docs/operations/sites.md#groups-from-ldap',
    })
  const source = await readTextFile(file, FILE_BYTES_MAX)
  let value: unknown
  try {
    // Every value is read as text, so that a login such as 007 stays as it is.
    value = parseYaml(source, { schema: 'failsafe' }).toJS()
  } catch (thrown) {
    throw malformed((thrown as Error).message.split('\n')[0]!.replace(/:$/, ''))
  }
  const { data, error } = schema.safeParse(value)
  if (error)
    throw malformed(
      error.issues.map(({ path, message }) => (path.length > 0 ? `${path.join('.')}: ` : '') + message).join('; '),
    )
  const beside = (path: string | undefined): string | undefined => path && resolve(dirname(file), path)
  return { ...data, 'ca-file': beside(data['ca-file']), 'password-file': beside(data['password-file']) }
}
