import { OpenAPIHono, z } from '@hono/zod-openapi'
import { describeRoutes } from '../../lib/http/routes/index.ts'
import type { PlainBindings, PlainRoutes } from '../../overlay/contract/index.ts'
import { LOCAL, RoostError } from '../../overlay/index.ts'
import { COPIES_COUNT_MAX, USE_ACTION } from '../protocol/index.ts'
import type { NewTransfer } from '../service/index.ts'
import { GridFiles } from './grid-files.ts'
import { startTransfer } from './transfers.ts'
import { makeVolume } from './volumes.ts'

const newVolume = z
  .strictObject({
    name: z.string().min(1).max(64),
    copies: z.int().min(1).max(COPIES_COUNT_MAX).optional(),
    isEncrypted: z.boolean().optional().openapi({ description: 'Creates a key, and stores it in your keyring.' }),
    isShared: z.boolean().optional().openapi({ description: 'Lets every member read it. Default: only you can.' }),
  })
  .openapi('CreateVolumeRequest')
const created = z.object({ name: z.string(), warnings: z.array(z.string()) }).openapi('CreateVolumeReply')

/** The part of a transfer that is needed to sign it. The daemon validates and describes the rest. */
const location = z.union([z.object({ volume: z.string().max(64), path: z.string() }), z.object({ url: z.string() })])
const transfer = z.looseObject({ from: location, to: location })

/** Returns the file routes of the plain API that need more than one signature, or the member's keyring. */
export function plainRoutes(): PlainRoutes {
  const app = new OpenAPIHono<PlainBindings>()
  app.openAPIRegistry.registerPath({
    method: 'post',
    path: '/volumes',
    operationId: 'createVolume',
    'x-roost-access': { callers: LOCAL, scope: 'files' },
    summary: 'Create a volume, like `roost fs create`',
    request: { body: { required: true, content: { 'application/json': { schema: newVolume } } } },
    responses: { 200: { description: 'Created', content: { 'application/json': { schema: created } } } },
  })
  app.post('/volumes', async ({ env: { client }, req }) => {
    const { name, copies, isEncrypted, isShared } = await readBody(req.raw, newVolume)
    await makeVolume(client, name, {
      ...(copies && { copies }),
      ...(isEncrypted && { encrypted: true }),
      ...(isShared && { shared: true }),
    })
    return Response.json({ name, warnings: client.warnings })
  })
  app.post('/xfs/transfers', async ({ env: { client }, req }) =>
    Response.json(await startTransfer(new GridFiles(client), (await readBody(req.raw, transfer)) as NewTransfer)),
  )
  return {
    app,
    scopes: { 'POST /volumes': 'files' },
    reusableActions: [USE_ACTION],
    describe: () => describeRoutes(app),
  }
}

async function readBody<Body>(request: Request, schema: z.ZodType<Body>): Promise<Body> {
  const { data, error } = schema.safeParse(await request.json().catch(() => undefined))
  if (!error) return data
  const problems = error.issues.map(({ path, message }) => `${['body', ...path].join('.')}: ${message}`)
  throw new RoostError('USAGE', problems.join('; '), { hint: 'send a JSON object as GET /v1/openapi.json describes' })
}
