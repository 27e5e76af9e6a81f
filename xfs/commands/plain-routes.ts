import { stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { OpenAPIHono, z } from '@hono/zod-openapi'
import { describeRoutes } from '../../lib/http/routes/index.ts'
import type { MemberContext, PlainBindings, PlainRoutes } from '../../overlay/contract/index.ts'
import { LOCAL, RoostError } from '../../overlay/index.ts'
import { COPIES_COUNT_MAX, USE_ACTION } from '../protocol/index.ts'
import type { NewTransfer } from '../service/index.ts'
import { GridFiles } from './grid-files.ts'
import { writeError } from './local-file.ts'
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

const localPath = z.string().max(4_096).startsWith('/', 'expected an absolute path')
const volumePath = z.string().max(8_192).openapi({ description: 'VOLUME:/PATH' })
const force = z.boolean().optional().openapi({ description: "Like the command's `--force`." })
/** The routes that run a command of the CLI, by their last segment. */
const COPIES = {
  upload: { command: 'put', body: z.strictObject({ from: localPath, to: volumePath, force }) },
  download: { command: 'get', body: z.strictObject({ from: volumePath, to: localPath, force }) },
} as const
const copied = z
  .object({
    filesCount: z.int(),
    bytes: z.int(),
    skippedCount: z.int().optional().openapi({ description: 'The sockets, pipes and devices that were left out.' }),
    hasSingleCopy: z.boolean().optional().openapi({ description: 'Set if some data reached only one machine.' }),
    warnings: z.array(z.string()),
  })
  .openapi('CopyReply')
export type CopyReply = z.infer<typeof copied>

/** The part of a transfer that is needed to sign it. The daemon validates and describes the rest. */
const location = z.union([z.object({ volume: z.string().max(64), path: z.string() }), z.object({ url: z.string() })])
const transfer = z.looseObject({ from: location, to: location })

/** Returns the file routes of the plain API that need several signatures, the member's keyring or local files. */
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
  for (const [name, { command, body }] of Object.entries(COPIES)) {
    app.openAPIRegistry.registerPath({
      method: 'post',
      path: `/volumes/${name}`,
      operationId: `${name}Files`,
      'x-roost-access': { callers: LOCAL, scope: 'admin' },
      summary: `Copy a file or directory between this machine and a volume, like \`roost fs ${command} -r\``,
      request: { body: { required: true, content: { 'application/json': { schema: body } } } },
      responses: { 200: { description: 'Everything was copied', content: { 'application/json': { schema: copied } } } },
    })
    app.post(`/volumes/${name}`, async ({ env: { client, offload }, req }) => {
      const request = await readBody(req.raw, body)
      return Response.json(await (offload?.(request) ?? copy(client, command, request)))
    })
  }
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

async function copy(
  client: MemberContext,
  command: 'put' | 'get',
  request: z.infer<typeof COPIES.upload.body>,
): Promise<CopyReply> {
  const { from, to } = request
  // The command would create it with this process's umask, which may be wider than the caller's.
  if (command === 'get')
    await stat(to.endsWith('/') ? to : dirname(to)).catch((cause) => Promise.reject(writeError(to, cause)))
  let totals = { filesCount: 0, bytes: 0 }
  const document = (value: unknown): void => void (totals = value as typeof totals)
  const context = { ...client, output: { ...client.output, document } }
  const commands = await import('./copy.ts')
  await commands[command](context, [from], to, {
    recursive: true,
    ...(request.force && { force: true }),
  })
  return { ...totals, warnings: [...client.warnings] }
}

async function readBody<Body>(request: Request, schema: z.ZodType<Body>): Promise<Body> {
  const { data, error } = schema.safeParse(await request.json().catch(() => undefined))
  if (!error) return data
  const problems = error.issues.map(({ path, message }) => `${['body', ...path].join('.')}: ${message}`)
  throw new RoostError('USAGE', problems.join('; '), { hint: 'send a JSON object as GET /v1/openapi.json describes' })
}
