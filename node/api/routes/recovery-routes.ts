import { type OpenAPIHono, z } from '@hono/zod-openapi'
import { body, createRouter, json, route } from '../../../lib/http/routes/index.ts'
import type { RouteBindings } from '../../../overlay/contract/index.ts'
import { GROUP_COUNT_MAX, LOCAL, VOTERS_MAX } from '../../../overlay/index.ts'

const name = z.string().min(1).max(256)
const text = z.string()
const texts = z.array(text)
const count = z.int()
const setAside = z.array(z.object({ id: text, title: text }))

const recoverySchema = z
  .object({
    groups: z.array(
      z.object({
        name: text,
        title: text,
        state: z.enum(['lost', 'rebuilt', 'unrecoverable']),
        replicas: texts,
        missing: texts,
        revoked: texts.optional().openapi({ description: 'The missing machines that can no longer return.' }),
        source: text.optional().openapi({ description: 'The machine with the most up-to-date surviving replica.' }),
        contents: text.optional(),
        mayLose: texts,
        warnings: texts,
      }),
    ),
    setAside: setAside.openapi({ description: "This machine's replicas with changes that a recovery left out." }),
    warnings: texts,
  })
  .openapi('Recovery')
const retirementSchema = z
  .object({
    node: z.object({ id: text, name: text }),
    state: z.enum(['active', 'retiring', 'removed']),
    moving: texts.openapi({ description: 'What the removal is waiting for, besides running units.' }),
    runningCount: count,
    obstacles: texts,
    warnings: texts,
  })
  .openapi('Retirement')
const cordonSchema = retirementSchema.pick({ node: true }).extend({ isCordoned: z.boolean() }).openapi('Cordon')
const cordonRequestSchema = z.strictObject({
  reason: text.regex(/^[^\n\r]{1,120}$/, 'expected one line of at most 120 characters').default('maintenance'),
})
const exportSchema = z.object({
  directory: text,
  filesCount: count,
  skippedCount: count,
  skipped: z.array(z.object({ path: text, reason: text })),
})
const mergesSchema = z.object({ merges: z.array(z.object({ title: text, detail: text, hint: text })) })
const replicasQuerySchema = z.object({
  describe: z.array(name).max(GROUP_COUNT_MAX).optional(),
  down: z.array(name).max(100_000).optional(),
  leaving: name.optional(),
  /** Has the leaving node report on its job results: `move` copies them if it is retiring, and `reset` forgets failures. */
  results: z.enum(['move', 'reset']).optional(),
  /** Has the node report the results that would be lost if these machines and members were revoked. Nothing moves. */
  revoked: z.array(name).max(100_000).optional(),
})

export type RecoveryReport = z.infer<typeof recoverySchema>
export type RetirementReport = z.infer<typeof retirementSchema>
export type ExportReport = z.infer<typeof exportSchema>
export type MergesReport = z.infer<typeof mergesSchema>
export type ReplicasQuery = z.infer<typeof replicasQuerySchema>

export interface RecoverySurface {
  preview(volume?: string): Promise<RecoveryReport>
  rebuild(volume?: string): Promise<RecoveryReport>
  rebuildJobLog(name: string, dead: readonly string[]): Promise<RecoveryReport>
  merges(): MergesReport['merges']
  export(directory: string): Promise<ExportReport>
  discard(): Promise<RecoveryReport['setAside']>
  replicas(query: ReplicasQuery): Promise<object>
  readonly leaving: Record<'status' | 'start' | 'cancel', () => Promise<RetirementReport>>
  /** Stops placements on a machine or, without a reason, allows them again. */
  cordon(node: string, reason?: string): Promise<z.infer<typeof cordonSchema>>
  retirementOf(node: string): {
    status(): Promise<RetirementReport>
    advance(options: { readonly force: boolean }): Promise<RetirementReport>
    cancel(): Promise<RetirementReport>
  }
}

const recovery = { responses: json(recoverySchema, 'The groups that had no quorum') } as const
const volumeRecovery = { ...recovery, request: { params: z.object({ volume: name }) } } as const
const retirement = {
  request: { params: z.object({ node: name }) },
  responses: json(retirementSchema, 'The progress of the removal'),
} as const
export const routes = {
  preview: route('GET /vo/recovery', {
    access: { callers: LOCAL },
    ...recovery,
    summary: 'List the replica groups that have lost their quorum',
  }),
  rebuild: route('POST /vo/recovery', {
    access: { callers: ['owner'], role: 'member', console: false },
    audit: { action: 'vo.rebuild' },
    ...recovery,
    summary: 'Rebuild those groups from their surviving replicas',
    description: 'A member who is not an admin rebuilds only the volumes that they own.',
  }),
  previewVolume: route('GET /vo/recovery/volumes/{volume}', {
    access: { callers: LOCAL },
    ...volumeRecovery,
    summary: 'Show whether a volume has lost its quorum',
  }),
  rebuildVolume: route('POST /vo/recovery/volumes/{volume}', {
    access: { callers: ['owner'], role: 'member', console: false },
    audit: { action: 'vo.rebuild' },
    ...volumeRecovery,
    summary: 'Rebuild one volume, as its owner or an admin',
  }),
  rebuildJobLog: route('POST /vo/recovery/job-logs/{name}', {
    access: { callers: ['owner'], role: 'member', console: false },
    audit: { action: 'vo.rebuild' },
    ...recovery,
    summary: 'Rebuild one job log, if all of its missing voters are declared dead',
    description: "For an admin, or the owner of the log's submit machine. See `lostLog` in a job.",
    request: { params: z.object({ name }), ...body(z.object({ dead: z.array(name).max(VOTERS_MAX) })) },
  }),
  merges: route('GET /node/set-aside/merges', {
    summary: "List the conflicts and failures in merging this machine's set-aside changes",
    access: { callers: ['owner'], console: false },
    responses: json(mergesSchema, 'What needs attention'),
  }),
  status: route('GET /vo/retirements/{node}', {
    access: { callers: ['owner'], role: 'admin' },
    ...retirement,
    summary: 'Show what removing a machine has to move',
  }),
  advance: route('POST /vo/retirements/{node}', {
    access: { callers: ['owner'], role: 'admin' },
    audit: { action: 'vo.retire', fields: ['force'] },
    ...retirement,
    summary: 'Start removing a machine, or finish once nothing is left to move',
    request: { ...retirement.request, ...body(z.object({ force: z.boolean().optional() })) },
  }),
  cancel: route('DELETE /vo/retirements/{node}', {
    access: { callers: ['owner'], role: 'admin' },
    audit: { action: 'vo.retire' },
    ...retirement,
    summary: 'Cancel an unfinished removal',
  }),
  departure: route('GET /node/departure', {
    summary: 'Show what this machine has to move before it leaves the grid',
    access: { callers: ['owner'], console: false },
    responses: retirement.responses,
  }),
  setDeparture: route('PUT /node/departure', {
    summary: 'Start or cancel moving everything off this machine',
    description: 'Poll `GET /node/departure` until nothing is moving or running, and then call `POST /leave`.',
    access: { callers: ['owner'], console: false },
    audit: { action: 'node.departure', fields: ['isLeaving'] },
    request: body(z.object({ isLeaving: z.boolean() })),
    responses: retirement.responses,
  }),
  cordon: route('PUT /vo/cordons/{node}', {
    summary: 'Stop placing jobs on a machine, even one that is down',
    access: { callers: ['owner'], role: 'admin' },
    audit: { action: 'vo.cordon', when: 'refused' },
    request: { ...retirement.request, ...body(cordonRequestSchema) },
    responses: json(cordonSchema, 'The machine'),
  }),
  uncordon: route('DELETE /vo/cordons/{node}', {
    summary: "Place jobs on a machine again; its owner's pause and drains still apply",
    access: { callers: ['owner'], role: 'admin' },
    audit: { action: 'vo.uncordon', when: 'refused' },
    request: retirement.request,
    responses: json(cordonSchema, 'The machine'),
  }),
  export: route('POST /node/set-aside/export', {
    summary: "Write this machine's set-aside changes, and its replicas without a quorum, to a directory",
    access: { callers: ['owner'], console: false },
    audit: { action: 'node.export' },
    request: body(z.object({ directory: text.min(1).max(4_096) })),
    responses: json(exportSchema, 'What was written'),
  }),
  discard: route('DELETE /node/set-aside', {
    summary: "Delete this machine's set-aside replicas",
    access: { callers: ['owner'], console: false },
    audit: { action: 'node.discard' },
    responses: json(z.object({ discarded: setAside }), 'What was deleted'),
  }),
  replicas: route('POST /node/replicas', {
    summary: "Describe this machine's replicas",
    access: { callers: ['owner', 'peer'] },
    audit: { when: 'refused' },
    request: body(replicasQuerySchema),
    responses: json(z.object({}), 'The position and members of each replica'),
  }),
}

export function recoveryRoutes(load: () => Promise<RecoverySurface>): OpenAPIHono<RouteBindings> {
  const app = createRouter()
  app.openapi(routes.preview, async (context) => context.json(await (await load()).preview(), 200))
  app.openapi(routes.rebuild, async (context) => context.json(await (await load()).rebuild(), 200))
  app.openapi(routes.previewVolume, async (context) =>
    context.json(await (await load()).preview(context.req.valid('param').volume), 200),
  )
  app.openapi(routes.rebuildVolume, async (context) =>
    context.json(await (await load()).rebuild(context.req.valid('param').volume), 200),
  )
  app.openapi(routes.rebuildJobLog, async (context) => {
    const { dead } = context.req.valid('json')
    return context.json(await (await load()).rebuildJobLog(context.req.valid('param').name, dead), 200)
  })
  app.openapi(routes.merges, async (context) => context.json({ merges: (await load()).merges() }, 200))
  for (const action of ['status', 'cancel'] as const)
    app.openapi(routes[action], async (context) =>
      context.json(await (await load()).retirementOf(context.req.valid('param').node)[action](), 200),
    )
  app.openapi(routes.advance, async (context) => {
    const { force = false } = context.req.valid('json')
    return context.json(await (await load()).retirementOf(context.req.valid('param').node).advance({ force }), 200)
  })
  app.openapi(routes.departure, async (context) => context.json(await (await load()).leaving.status(), 200))
  app.openapi(routes.setDeparture, async (context) => {
    const { leaving } = await load()
    return context.json(await (context.req.valid('json').isLeaving ? leaving.start() : leaving.cancel()), 200)
  })
  app.openapi(routes.cordon, async (context) =>
    context.json(await (await load()).cordon(context.req.valid('param').node, context.req.valid('json').reason), 200),
  )
  app.openapi(routes.uncordon, async (context) =>
    context.json(await (await load()).cordon(context.req.valid('param').node), 200),
  )
  app.openapi(routes.export, async (context) =>
    context.json(await (await load()).export(context.req.valid('json').directory), 200),
  )
  app.openapi(routes.discard, async (context) => context.json({ discarded: await (await load()).discard() }, 200))
  app.openapi(routes.replicas, async (context) =>
    context.json(await (await load()).replicas(context.req.valid('json')), 200),
  )
  return app
}
