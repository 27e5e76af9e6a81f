import { z } from 'zod'
import { LOCAL } from '../../../../overlay/index.ts'
import type { Operations } from '../part.ts'

const nothing = () => z.object({})
const limits = () => ({
  where: z.string(),
  check: z.string().optional(),
  batchCount: z.int().min(1),
  minAvailableCount: z.int().min(0),
})
const view = () =>
  z.object({
    id: z.int(),
    state: z.enum(['running', 'paused', 'failed', 'cancelled', 'completed']),
    version: z.int().optional(),
    action: z.string().optional(),
    ...limits(),
    by: z.string(),
    startedAtMs: z.number(),
    sequence: z.int(),
    nodesCount: z.int(),
    counts: z.record(z.string(), z.int()),
    waitingFor: z.string().optional(),
  })
const node = () =>
  z.object({
    id: z.string(),
    name: z.string(),
    state: z.enum(['pending', 'retrying', 'draining', 'updating', 'done', 'failed', 'declined', 'skipped', 'missed']),
    detail: z.string().optional(),
    /** Set while a machine whose turn has ended is still drained by this rollout. */
    isDrained: z.literal(true).optional(),
  })
const details = () => view().extend({ nodes: z.array(node()) })

export type RolloutView = z.infer<ReturnType<typeof view>>
export type RolloutDetails = z.infer<ReturnType<typeof details>>

const ADMIN = { callers: ['owner'], role: 'admin' } as const
const PEER = { callers: ['peer'] } as const

export const OPERATIONS = {
  list: {
    route: 'GET /rollouts',
    summary: 'List the rollouts, newest first',
    access: ADMIN,
    input: nothing,
    reply: () => z.object({ rollouts: z.array(view()) }),
  },
  get: {
    route: 'GET /rollouts/{id}',
    summary: 'Get a rollout by number, or `latest`, with the state of each machine',
    access: ADMIN,
    input: nothing,
    reply: details,
  },
  start: {
    route: 'POST /rollouts',
    summary: 'Start a rollout, whose `id` must follow the latest',
    access: { callers: LOCAL, signed: 'fleet.rollout' },
    input: () =>
      z.object({
        id: z.int().min(1),
        change: z.union([
          z.object({ type: z.literal('profile'), version: z.int(), hash: z.string() }),
          z.object({ type: z.literal('action'), name: z.string() }),
        ]),
        ...limits(),
        drains: z.boolean(),
        allowsOutage: z.boolean(),
      }),
    reply: details,
  },
  control: {
    route: 'POST /rollouts/controls',
    summary: "Pause, resume or cancel a rollout, or skip machines; `sequence` must follow the rollout's",
    access: { callers: LOCAL, signed: 'fleet.rollout.control' },
    signing: { in: 'body', console: true },
    input: () =>
      z.object({
        id: z.int().min(1),
        sequence: z.int().min(1),
        verb: z.enum(['pause', 'resume', 'cancel', 'skip']),
        nodes: z.array(z.string()).optional(),
        allowsOutage: z.boolean().optional(),
      }),
    reply: details,
  },
  create: {
    route: 'POST /group',
    summary: "Create the fleet's replica group; `isForced` disregards the machines that are down",
    access: { callers: LOCAL, signed: 'fleet.init' },
    input: () => z.object({ isForced: z.boolean() }),
    reply: () => z.object({ versionsCount: z.int() }),
  },
  register: {
    route: 'POST /group/registry',
    summary: "Vote on which machine creates the fleet's replica group",
    access: PEER,
    input: () =>
      z.union([
        z.object({ type: z.enum(['look', 'confirm']) }),
        z.object({ type: z.enum(['claim', 'release']), attempt: z.int().min(0) }),
        z.object({ type: z.literal('create'), by: z.string().max(64), isForced: z.boolean() }),
      ]),
    reply: () => z.looseObject({ type: z.enum(['free', 'claimed', 'exists']) }),
  },
  probe: {
    route: 'POST /group/probe',
    summary: 'Get whether this machine is in service, and its replica groups',
    access: PEER,
    input: nothing,
    reply: () =>
      z.object({
        isInService: z.boolean(),
        groups: z.array(z.object({ id: z.string(), voters: z.array(z.string()), hasLeader: z.boolean() })),
      }),
  },
  step: {
    route: 'POST /group/step',
    summary: "Advance this machine's turn in a rollout, if the fleet's group confirms it",
    access: PEER,
    input: () =>
      z.object({ slot: z.int().min(0), signedAtMs: z.int(), verb: z.enum(['poll', 'drain', 'update', 'withdraw']) }),
    reply: () => z.looseObject({ type: z.enum(['unknown', 'draining', 'idle', 'updating', 'ended']) }),
  },
} as const satisfies Operations
