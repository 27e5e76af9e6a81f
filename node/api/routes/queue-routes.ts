import { z } from '@hono/zod-openapi'
import { body, createRouter, json, route } from '../../../lib/http/routes/index.ts'
import { ACCESS_LIST_BOUNDS, LOCAL, QUEUE_EXPRESSION_CHARS_MAX, type NamedQueue } from '../../../overlay/index.ts'

// These bounds keep a queue's defaults valid in a job.
const expression = z.string().max(QUEUE_EXPRESSION_CHARS_MAX).nullish()
const time = z
  .int()
  .min(1)
  .max(366 * 86_400_000, 'expected at most 366 days')
  .nullish()
const count = z.int().min(1).max(65_536).nullish()
const bytes = z.int().min(1).nullish()
const gpus = z.int().min(0).max(256).nullish()
const settingsSchema = z.strictObject({
  where: expression,
  rank: expression,
  priority: z.int().min(-1_000).max(1_000).nullish(),
  allow: z
    .array(z.string().max(ACCESS_LIST_BOUNDS.charsMax))
    .min(1)
    .max(ACCESS_LIST_BOUNDS.countMax)
    .readonly()
    .nullish()
    .openapi({ description: 'The groups and members who may use the queue. Default: all.' }),
  defaultTimeMs: time,
  defaultCores: count,
  defaultMemoryBytes: bytes,
  defaultGpus: gpus,
  maxTimeMs: time,
  maxCores: count,
  maxMemoryBytes: bytes,
  maxGpus: gpus,
  maxNodes: count,
})
const params = z.object({ name: z.string().max(256) })
const queueSchema = settingsSchema.extend(params.shape).openapi('Queue')

export type QueueChange = z.infer<typeof settingsSchema>

/** The operations behind the queue routes. Changes are signed as the daemon's user. */
export interface QueueSurface {
  list(): NamedQueue[]
  create(name: string, settings: QueueChange): Promise<NamedQueue>
  change(name: string, settings: QueueChange): Promise<NamedQueue>
  remove(name: string): Promise<NamedQueue>
}

const byAdmin = {
  access: { callers: ['owner'], role: 'admin' },
  audit: { action: 'vo.queue', when: 'refused' },
  responses: json(queueSchema, 'The queue'),
} as const
export const routes = {
  list: route('GET /vo/queues', {
    summary: 'List the named queues',
    access: { callers: LOCAL, role: 'member', scope: 'read' },
    responses: json(z.object({ queues: z.array(queueSchema) }), 'The queues'),
  }),
  create: route('POST /vo/queues', { summary: 'Create a queue', ...byAdmin, request: body(queueSchema) }),
  change: route('PUT /vo/queues/{name}', {
    summary: 'Change the given settings of a queue; null removes one',
    ...byAdmin,
    request: { params, ...body(settingsSchema) },
  }),
  remove: route('DELETE /vo/queues/{name}', { summary: 'Remove a queue', ...byAdmin, request: { params } }),
}

export function queueRoutes(queues: QueueSurface) {
  return createRouter()
    .openapi(routes.list, (context) => context.json({ queues: queues.list() }, 200))
    .openapi(routes.create, async (context) => {
      const { name, ...settings } = context.req.valid('json')
      return context.json(await queues.create(name, settings), 200)
    })
    .openapi(routes.change, async (context) =>
      context.json(await queues.change(context.req.valid('param').name, context.req.valid('json')), 200),
    )
    .openapi(routes.remove, async (context) => context.json(await queues.remove(context.req.valid('param').name), 200))
}
