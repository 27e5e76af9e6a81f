import { z } from '@hono/zod-openapi'
import { body, createRouter, json, route } from '../../../lib/http/routes/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { MachineLending } from '../../lending/index.ts'
import { pauseSchema, TIME_MS_MAX } from './core-schemas.ts'

export type LendingSurface = Pick<MachineLending, 'report' | 'setOffer' | 'startPause' | 'endPause' | 'evict'>

const amount = z.int().min(0)
const duration = amount.max(TIME_MS_MAX)

export const offerChangeSchema = z
  .strictObject({
    cores: amount.nullish(),
    memoryBytes: amount.nullish(),
    gpus: amount.nullish(),
    diskBytes: amount.nullish(),
    when: z.string().nullish().openapi({
      description: 'A ClassAd condition, or hours such as `18:00-08:00`. The machine is paused while it is false.',
    }),
    exemptsOwner: z.boolean().nullish().openapi({ description: 'Whether `when` applies only to other members.' }),
    moveAfterMs: duration.nullish().openapi({ description: 'How long jobs stay suspended before they are moved.' }),
    resumeAfterMs: duration.nullish().openapi({ description: 'How long a condition on the load must hold again.' }),
    reset: z.boolean().optional().openapi({ description: 'Whether to remove all values that are not given.' }),
  })
  .openapi('OfferChange')

export const pauseRequestSchema = z
  .strictObject({ forMs: duration.min(1).optional(), moveAfterMs: duration.optional() })
  .openapi('PauseRequest')

export const evictionRequestSchema = z
  .strictObject({
    jobId: z.string().min(1).max(64).openapi({ description: "A job's id, or a prefix of it." }),
    forMs: duration
      .refine((ms) => ms === 0 || ms >= 60_000, 'expected at least 1 minute, or 0 to let the job return')
      .optional()
      .openapi({ description: 'How long the job must stay away. 0 lets it return. Default: 1 hour.' }),
  })
  .openapi('EvictionRequest')

const resource = z
  .object({ lent: z.number(), total: z.number(), used: z.number().optional(), enforcedBy: z.string().optional() })
  .openapi('LentResource')

export const lendingReportSchema = z
  .object({
    offer: offerChangeSchema.omit({ reset: true, exemptsOwner: true }),
    exemptsOwner: z.boolean().optional(),
    evictions: z.array(z.object({ job: z.string(), untilMs: z.number() })).optional(),
    isFlexible: z.boolean().optional().openapi({ description: 'Whether paused jobs may stay after moveAfterMs.' }),
    resources: z.object({ cores: resource, memory: resource, gpus: resource, disk: resource }).partial(),
    storeBytes: z.number().openapi({ description: 'The most that the file store may hold.' }),
    pause: pauseSchema.optional(),
    guestPriority: z.string().optional().openapi({ description: "The priority of other members' jobs." }),
    refusal: z.string().optional(),
    suspendedCount: z.int(),
    readings: z.record(z.string(), z.union([z.number(), z.boolean()])),
    warnings: z.array(z.string()),
  })
  .openapi('Lending')

const responses = json(lendingReportSchema, 'What this machine lends now')

export const routes = {
  report: route('GET /node/offer', {
    summary: 'Get what this machine lends',
    access: { callers: ['owner'] },
    responses,
  }),
  setOffer: route('PUT /node/offer', {
    summary: 'Change what this machine lends; omitted values stay, and null removes one',
    access: { callers: ['owner'] },
    audit: { action: 'node.offer', fields: 'all' },
    request: body(offerChangeSchema),
    responses,
  }),
  pause: route('POST /node/pause', {
    summary: "Suspend this machine's jobs, and move them away if the pause lasts",
    access: { callers: ['owner'] },
    audit: { action: 'node.pause', fields: ['forMs'] },
    request: body(pauseRequestSchema),
    responses,
  }),
  evict: route('POST /node/evictions', {
    summary: 'Preempt a job on this machine, and keep it away for a while',
    access: { callers: ['owner'] },
    audit: { action: 'node.evict', object: 'jobId', fields: ['forMs'] },
    request: body(evictionRequestSchema),
    responses,
  }),
  resume: route('DELETE /node/pause', {
    summary: 'End the pause',
    access: { callers: ['owner'] },
    audit: { action: 'node.resume' },
    responses,
  }),
}

/** Creates the routes with which the owner sets what the machine lends. */
export function lendingRoutes(surface: LendingSurface | undefined) {
  const lending = (): LendingSurface => {
    if (surface) return surface
    throw new RoostError('CONFLICT', 'this machine is a client, which lends nothing', {
      hint: 'to lend it, run `roost leave` and join again without --client',
    })
  }
  return createRouter()
    .openapi(routes.report, (context) => context.json(lending().report(), 200))
    .openapi(routes.setOffer, async (context) => context.json(await lending().setOffer(context.req.valid('json')), 200))
    .openapi(routes.pause, async (context) => context.json(await lending().startPause(context.req.valid('json')), 200))
    .openapi(routes.evict, async (context) => context.json(await lending().evict(context.req.valid('json')), 200))
    .openapi(routes.resume, async (context) => context.json(await lending().endPause(), 200))
}
