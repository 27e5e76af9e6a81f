import { resolve } from 'node:path'
import { z } from 'zod'
import { StateFile } from '../../../lib/common/disk/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { parseUserIds, USER_IDS_DEFAULT, type UserIds } from '../../execution/index.ts'
import {
  accountSchema,
  addressSchema,
  networkSchema,
  pathSchema,
  portSchema,
  proxySchema,
  SHARES_COUNT_MAX,
} from './schemas.ts'

/** It is strict, because a damaged key would otherwise bring back a default that may be more open. */
const settingsSchema = z.strictObject({
  enabled: z.boolean().optional(),
  network: networkSchema.optional(),
  proxy: proxySchema.optional(),
  addresses: z.record(z.string(), z.literal(true).nullable()).default({}),
  paths: z.record(pathSchema, z.enum(['read', 'write']).nullable()),
  ports: z.record(z.string(), z.literal(true).nullable()),
  accounts: z.record(z.string(), accountSchema.nullable()),
})

/** The owner's choices, from the configuration file or from commands. In the latter, null removes a configured entry. */
export type IsolationSettings = z.infer<typeof settingsSchema>

export const NO_SETTINGS: IsolationSettings = { paths: {}, ports: {}, addresses: {}, accounts: {} }

const paths = z.array(pathSchema).max(SHARES_COUNT_MAX).default([])
const configSchema = z.object({
  isolation: z.strictObject({
    enabled: z.boolean().optional(),
    network: networkSchema.optional(),
    proxy: proxySchema.optional(),
    addresses: z.array(addressSchema).max(SHARES_COUNT_MAX).default([]),
    read: paths,
    write: paths,
    ports: z.array(portSchema).max(SHARES_COUNT_MAX).default([]),
  }),
  accounts: z.record(z.string(), accountSchema),
})

/** Reads `plugins.aem.isolation`, `accounts` and `users: false`. Throws `CONFIG_MALFORMED`. */
export function configuredSettings({ isolation, accounts, users }: Host['config']): IsolationSettings {
  const parsed = configSchema.safeParse({
    isolation: typeof isolation === 'boolean' ? { enabled: isolation } : (isolation ?? {}),
    accounts: accounts ?? {},
  })
  if (!parsed.success) {
    const problems = parsed.error.issues.map(({ path, message }) => `plugins.aem.${path.join('.')}: ${message}`)
    throw new RoostError('CONFIG_MALFORMED', problems.join('; '))
  }
  const named = Object.keys(parsed.data.accounts).find((key) => !/^(group:.+|12D3KooW\w{44})$/.test(key))
  if (named !== undefined)
    throw new RoostError(
      'CONFIG_MALFORMED',
      `plugins.aem.accounts.${named}: any member can choose this name; write the id from \`roost vo members --json\` or group:NAME, or use \`roost node account\``,
    )
  const { enabled, network, proxy, addresses, read, write, ports } = parsed.data.isolation
  const isEnabled = enabled ?? (users === false ? false : undefined)
  if (isEnabled === false && network !== undefined && network !== 'host')
    throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.isolation.network has no effect while isolation is off', {
      hint: 'set `enabled: true` beside it, or remove it',
    })
  return {
    enabled: isEnabled,
    network,
    proxy,
    addresses: Object.fromEntries(addresses.map((address) => [address, true])),
    paths: Object.fromEntries([
      ...read.map((path) => [resolve(path), 'read']),
      ...write.map((path) => [resolve(path), 'write']),
    ]),
    ports: Object.fromEntries(ports.map((port) => [port, true])),
    accounts: parsed.data.accounts,
  }
}

/** Reads `plugins.aem.users`, the pool of user ids that a root daemon gives to members. */
export function userPoolOf({ users }: Host['config']): UserIds {
  const ids = users === undefined || users === false ? USER_IDS_DEFAULT : parseUserIds(users)
  if (ids) return ids
  throw new RoostError(
    'CONFIG_MALFORMED',
    'plugins.aem.users must be a range of unused user ids, such as 200000-201000, or false',
  )
}

/** Returns the entries of a configured table with the changes from commands applied. */
export function mergedEntries<Value>(...tables: readonly Record<string, Value | null>[]): [string, Value][] {
  return [...new Map(tables.flatMap(Object.entries))].filter(([, value]) => value !== null)
}

/** Declares the file that holds the changes made by commands. */
export function settingsFile(path: string): StateFile<IsolationSettings> {
  return new StateFile({
    path,
    parse: (value) => settingsSchema.parse(value),
    onDamage: { type: 'refuse', remedy: 'delete it, then check `roost node isolation`', isInMessage: true },
  })
}
