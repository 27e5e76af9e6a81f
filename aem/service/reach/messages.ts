import { z } from '@hono/zod-openapi'

export const HOSTS_COUNT_MAX = 8
export const LISTENERS_COUNT_MAX = 4
/** The most nodes that one request can ask a node to test. */
const SURVEYED_COUNT_MAX = 32

const hosts = z.array(z.string().regex(/^[\w.:-]{1,253}$/)).max(HOSTS_COUNT_MAX)
const port = z.int().min(1).max(65_535)
const node = z.string().min(1).max(64)
const member = z.string().min(1).max(256)

export const listenRequestSchema = z.object({ secret: z.string().regex(/^[\da-f]{32}$/) })
export const listenersSchema = z.object({ hosts, ports: z.array(port).max(LISTENERS_COUNT_MAX) })
export const surveyRequestSchema = z.object({ member, nodes: z.array(node).max(SURVEYED_COUNT_MAX) })
export const surveyReplySchema = z.object({ reached: z.array(z.object({ node, hosts })).max(SURVEYED_COUNT_MAX) })
export const portRequestSchema = z.object({ member, port })
export const portReplySchema = z.object({ isOwned: z.boolean() })
