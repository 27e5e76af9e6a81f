import { z } from '@hono/zod-openapi'
import { parseAddressRange } from '../../../lib/http/index.ts'
import { JOB_NETWORKS } from '../../../overlay/contract/index.ts'

/** The most shared paths, and the most shared ports. Each path costs every isolated unit a mount. */
export const SHARES_COUNT_MAX = 64
export const ACCOUNTS_COUNT_MAX = 1_000

export const networkSchema = z.enum(JOB_NETWORKS)
export const addressSchema = z
  .string()
  .max(64)
  .refine(
    parseAddressRange,
    'must be an IP address or subnet with an optional port, such as 10.0.5.0/24 or 10.0.5.7:443',
  )
export const proxySchema = z.union([z.boolean(), z.string().max(1_024)])
export const pathSchema = z
  .string()
  .max(1_024)
  .regex(/^\/\P{Cc}*$/u, 'must be an absolute path')
export const portSchema = z.int().min(1).max(65_535)
export const accountSchema = z.string().regex(/^\w[\w.@$-]{0,255}$/, 'must be the name of a local user')

export const isolationChangeSchema = z.discriminatedUnion('type', [
  z.strictObject({
    type: z.literal('set'),
    enabled: z.boolean().optional(),
    network: networkSchema.optional(),
    proxy: proxySchema.optional(),
  }),
  z.strictObject({ type: z.literal('path'), path: pathSchema, access: z.enum(['read', 'write', 'none']) }),
  z.strictObject({ type: z.literal('port'), port: portSchema, isShared: z.boolean() }),
  z.strictObject({ type: z.literal('address'), address: addressSchema, isShared: z.boolean() }),
  z.strictObject({
    type: z.literal('account'),
    member: z.string().min(1).max(256).openapi({ description: "A member's name or id, or `group:NAME`." }),
    account: accountSchema.nullable().openapi({ description: 'Null selects a user id from the pool.' }),
  }),
  z.strictObject({ type: z.literal('reset') }),
])

const problem = z.string().optional().openapi({ description: 'Why it cannot be used.' })

export const isolationReportSchema = z.object({
  state: z.enum(['on', 'off', 'unavailable']).openapi({
    description: "With `unavailable`, only the owner's jobs run.",
  }),
  detail: z.string(),
  hint: z.string().optional(),
  network: networkSchema,
  paths: z.array(z.object({ path: z.string(), isWritable: z.boolean(), problem })),
  ports: z.array(z.int()),
  addresses: z.array(z.string()).optional(),
  proxy: z.object({ urls: z.array(z.string()), problem }).optional(),
  accounts: z.array(z.object({ member: z.string(), name: z.string(), account: z.string(), problem })),
})
