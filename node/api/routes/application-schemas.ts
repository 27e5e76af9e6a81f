import { z } from '@hono/zod-openapi'
import { errorSchema } from '../../../lib/http/routes/index.ts'
import {
  ACCESS_LIST_BOUNDS,
  APPLICATION_NAME_CHARS_MAX,
  APPLICATION_NAME_PATTERN,
  APPLICATION_TTL_MS_DEFAULT,
  APPLICATION_TTL_MS_MAX,
  APPLICATION_TTL_MS_MIN,
  ENDPOINTS_COUNT_MAX,
  ENDPOINT_CHARS_MAX,
  INSTANCE_CHARS_MAX,
  INSTANCE_DEFAULT,
  OWNER_CHARS_MAX,
} from '../../../overlay/index.ts'
import { GROUP_ATTRIBUTE } from '../../replica/index.ts'
import { attributesSchema } from './core-schemas.ts'

/** Request and response schemas of the application routes. */

export const applicationNameSchema = z
  .string()
  .max(APPLICATION_NAME_CHARS_MAX)
  .regex(
    APPLICATION_NAME_PATTERN,
    'a name may contain a-z, 0-9, ".", "_" and "-", and must start and end with a letter or digit',
  )

export const ownerSchema = z
  .string()
  .min(1)
  .max(OWNER_CHARS_MAX)
  .openapi({ description: 'The id of the member, job or node that owns the name.' })

export const applicationSchema = z
  .object({
    name: z.string(),
    owner: ownerSchema.openapi({ description: '`member` if set, otherwise `job`, otherwise `publisher`.' }),
    publisher: z.string().openapi({ description: 'The id of the publishing node.' }),
    instance: z.string().openapi({ description: "Distinguishes one node's publications of the same name." }),
    endpoints: z.array(z.string()),
    attributes: attributesSchema,
    ttlMs: z.number(),
    atMs: z.number().openapi({ description: "Unix time of the last refresh, by the publisher's clock." }),
    job: z.string().optional(),
    member: z.string().optional().openapi({ description: 'The member who signed the publication.' }),
    allow: z.array(z.string()).optional().openapi({
      description: 'Only in the reply to a publication: who may connect besides the owner.',
    }),
  })
  .openapi('Application')

export const publishRequestSchema = z
  .object({
    name: applicationNameSchema,
    instance: z
      .string()
      .min(1)
      .max(INSTANCE_CHARS_MAX)
      .optional()
      .openapi({
        description: `Default: \`${INSTANCE_DEFAULT}\`, or the unit's id if a job publishes.`,
      }),
    endpoints: z.array(z.string().max(ENDPOINT_CHARS_MAX)).min(1).max(ENDPOINTS_COUNT_MAX).openapi({
      description: '`scheme://host:port`, with an optional path.',
    }),
    attributes: attributesSchema.default({}),
    ttlMs: z.int().min(APPLICATION_TTL_MS_MIN).max(APPLICATION_TTL_MS_MAX).default(APPLICATION_TTL_MS_DEFAULT),
    allow: z
      .array(z.string().min(1).max(ACCESS_LIST_BOUNDS.charsMax))
      .max(ACCESS_LIST_BOUNDS.countMax)
      .optional()
      .openapi({
        description: 'The members and groups, or `everyone`, who may connect besides the owner.',
      }),
    statement: z.base64().max(65_536).optional().openapi({
      description:
        "A member's SignedStatement, as base64 CBOR, with the action `app.publish` and the body `{ publisher, name, instance, endpoints, attributes, ttlMs }`.",
    }),
  })
  .openapi('PublishRequest')

export const resolveReplySchema = z.object({ applications: z.array(applicationSchema) }).openapi('ResolveReply')

/**
 * The default search filter, which hides replica groups. Every submit node publishes one, which would crowd out users'
 * applications.
 */
const WHERE_DEFAULT = `${GROUP_ATTRIBUTE} =?= undefined`

export const findApplicationsRequestSchema = z
  .object({
    where: z.string().max(16_384).default(WHERE_DEFAULT).openapi({
      description: "Default: everything except the grid's internal replica groups.",
    }),
    count: z.int().min(1).max(10_000).default(100),
    timeoutMs: z.int().min(1).max(60_000).default(5_000),
  })
  .openapi('FindApplicationsRequest')

export const findApplicationsReplySchema = z
  .object({
    applications: z.array(applicationSchema),
    isComplete: z.boolean().openapi({ description: 'Whether the search returned all matches.' }),
  })
  .openapi('FindApplicationsReply')

export const tunnelRequestSchema = z
  .object({
    port: z.int().min(0).max(65_535).default(0).openapi({ description: '0 picks a free port.' }),
    owner: ownerSchema.optional().openapi({
      description:
        '`any` accepts every owner. Default: you if you publish the name, or else the only owner who lets you connect. The tunnel stays with that owner.',
    }),
    node: z.string().min(1).max(64).optional().openapi({ description: 'Connect only to the node with this id.' }),
    anyUser: z.boolean().optional().openapi({
      description: "Let every Unix user of this machine connect. By default, only the caller's and root can.",
    }),
    once: z.boolean().optional().openapi({
      description: 'Stop listening after the first connection, which lasts until the client disconnects.',
    }),
  })
  .openapi('TunnelRequest')

export const tunnelLineSchema = z
  .discriminatedUnion('type', [
    z.object({ type: z.literal('listening'), port: z.number(), owner: ownerSchema.optional() }),
    z.object({ type: z.literal('connected'), node: z.string(), instance: z.string() }),
    z.object({ type: z.literal('failed'), code: z.string(), message: z.string(), hint: z.string().optional() }),
    errorSchema.extend({ type: z.literal('error') }),
  ])
  .openapi('TunnelLine')

export type ApplicationReport = z.infer<typeof applicationSchema>
export type PublishRequest = z.infer<typeof publishRequestSchema>
export type FindApplicationsRequest = z.input<typeof findApplicationsRequestSchema>
export type FindApplicationsReply = z.infer<typeof findApplicationsReplySchema>
export type TunnelLine = z.infer<typeof tunnelLineSchema>
