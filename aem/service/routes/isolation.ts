import { z } from '@hono/zod-openapi'
import { createRouter, json, jsonBody, route } from '../../../lib/http/routes/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { isolationChangeSchema, isolationReportSchema } from '../isolation/index.ts'
import type { RouteHandlers } from './handlers.ts'

const responses = json(isolationReportSchema, 'The rules in force')

const testSchema = z.strictObject({
  resolve: z
    .string()
    .regex(/^\w[\w.-]{0,252}$/, 'expected a host name')
    .optional()
    .describe('A name to look up. Default: localhost.'),
})
const checkSchema = z.object({
  name: z.string(),
  state: z.enum(['ok', 'warning', 'failed']),
  detail: z.string(),
  hint: z.string().optional(),
})

export const findings = json(z.object({ checks: z.array(checkSchema) }), 'The findings')

export const routes = {
  show: route('GET /isolation', {
    summary: "Show how this node isolates other members' jobs",
    access: { callers: ['owner'], client: false },
    responses,
  }),
  change: route('POST /isolation', {
    summary: 'Turn isolation on or off, share a path, port or address, or map a member to a local account',
    access: { callers: ['owner'], console: false, client: false },
    audit: { action: 'node.isolation', fields: 'all' },
    description: 'The change overrides the configuration file, and applies to units that start afterwards.',
    request: { body: jsonBody(isolationChangeSchema) },
    responses,
  }),
  test: route('POST /isolation/test', {
    summary: 'Run short jobs on this node as another member would, and report what they find',
    access: { callers: ['owner'], console: false, client: false },
    audit: { action: 'node.test-jobs', fields: 'all' },
    description: 'A GPU that fails its test is not offered until it passes.',
    request: { body: jsonBody(testSchema) },
    responses: findings,
  }),
}

/** Returns the routes with which the machine's owner controls isolation. */
export function isolationRoutes({ isolation, trials, gpus }: RouteHandlers) {
  return createRouter()
    .openapi(routes.show, (context) => context.json(isolation.report(), 200))
    .openapi(routes.change, async (context) => context.json(await isolation.change(context.req.valid('json')), 200))
    .openapi(routes.test, async (context) => {
      if (!trials)
        throw new RoostError('USAGE', 'this node passes its jobs to a batch system', {
          hint: 'try one with `roost run`',
        })
      const checks = await trials.checkJobs(context.req.valid('json').resolve ?? 'localhost')
      return context.json({ checks: [...checks, ...((await gpus?.test()) ?? [])] }, 200)
    })
}
