import { z } from 'zod'
import { LOCAL_OR_PEER } from '../../../../overlay/index.ts'
import { COMMAND_CHARS_MAX, FINAL_STATES, KINDS, OPEN_STATES, TIMEOUT_MS_MAX } from '../../agent/index.ts'
import type { Operations } from '../part.ts'

const name = () => z.string().min(1).max(200)
const command = () => z.string().min(1).max(COMMAND_CHARS_MAX)
const nothing = () => z.object({})
const limit = () => z.object({ kinds: z.array(z.enum(KINDS)), actions: z.record(name(), command()) })

export const enrollmentSchema = () => z.object({ atMs: z.number(), limit: limit().optional() })

const preview = () => z.object({ user: z.string(), admins: z.array(z.string()), limit: limit().optional() })

const action = () =>
  z.object({
    handle: z.string(),
    name: z.string(),
    command: z.string().optional(),
    state: z.enum([...OPEN_STATES, ...FINAL_STATES]),
    reason: z.string().optional(),
    exitCode: z.int().optional(),
    by: z.string(),
    origin: z.string(),
    timeoutMs: z.number(),
    queuedAtMs: z.number(),
    startedAtMs: z.number().optional(),
    endedAtMs: z.number().optional(),
    output: z.object({ text: z.string(), omittedBytes: z.int(), sha256: z.string() }).optional(),
  })

export const actionsSchema = () => z.object({ actions: z.array(action()) })

const status = () =>
  z.object({
    isEnrolled: z.boolean(),
    enrollment: enrollmentSchema().optional(),
    user: z.string(),
    version: z.int().optional(),
    drains: z.array(z.string()),
    actions: z.array(action()),
  })

const target = () =>
  z.object({ id: z.string(), name: z.string(), isUp: z.boolean(), isEnrolled: z.boolean().optional() })

export type ActionReport = z.infer<ReturnType<typeof action>>
export type ActionsReply = z.infer<ReturnType<typeof actionsSchema>>
export type EnrollmentPreview = z.infer<ReturnType<typeof preview>>
export type FleetStatus = z.infer<ReturnType<typeof status>>
/** `isEnrolled` is absent for a machine that has been down since this daemon started. */
export type Target = z.infer<ReturnType<typeof target>>

const OWNER = { callers: ['owner'], console: false } as const

export const OPERATIONS = {
  status: {
    route: 'GET /enrollment',
    summary: "Get this machine's enrollment, drains and unfinished actions",
    access: { ...OWNER, client: false },
    input: nothing,
    reply: status,
  },
  preview: {
    route: 'POST /enrollment/previews',
    summary: 'Describe what an enrollment would allow',
    access: OWNER,
    audit: { when: 'refused' },
    input: () => z.object({ allow: z.array(name()).max(100).optional() }),
    reply: preview,
  },
  enroll: {
    route: 'PUT /enrollment',
    summary: 'Let admins manage this machine',
    access: { ...OWNER, client: false },
    audit: { action: 'fleet.enroll' },
    input: () => z.strictObject({ limit: limit().optional() }),
    reply: status,
  },
  leave: {
    route: 'DELETE /enrollment',
    summary: "End this machine's enrollment, actions and drains",
    access: { ...OWNER, client: false },
    audit: { action: 'fleet.leave' },
    input: nothing,
    reply: status,
  },
  readOwn: {
    route: 'GET /actions',
    summary: "List this machine's actions, or get one with its output",
    access: OWNER,
    input: () => z.object({ handle: name().optional() }),
    reply: actionsSchema,
  },
  cancelOwn: {
    route: 'DELETE /actions',
    summary: 'Cancel an action on this machine',
    access: OWNER,
    audit: { action: 'fleet.cancel' },
    input: () => z.object({ handle: name() }),
    reply: actionsSchema,
  },
  targets: {
    route: 'POST /targets',
    summary: 'List the machines that match an expression, including those that are down',
    access: { callers: ['owner'], role: 'admin' },
    audit: { when: 'refused' },
    input: () => z.object({ where: z.string() }),
    reply: () => z.object({ targets: z.array(target()), warnings: z.array(z.string()).optional() }),
  },
  run: {
    route: 'POST /actions',
    summary: 'Queue a command or a named action on a machine',
    access: { callers: LOCAL_OR_PEER, signed: 'fleet.run' },
    audit: { when: 'refused' },
    input: () =>
      z.object({
        node: name(),
        handle: z.string().regex(/^[\da-f]{12}$/),
        work: z.union([z.object({ command: command() }), z.object({ action: name() })]),
        timeoutMs: z.int().min(1).max(TIMEOUT_MS_MAX).optional(),
        isUrgent: z.boolean().optional(),
      }),
    reply: actionsSchema,
  },
  read: {
    route: 'POST /actions/reads',
    summary: "List a machine's actions, or get one with its output",
    access: { callers: LOCAL_OR_PEER, signed: 'fleet.actions' },
    audit: { when: 'refused' },
    input: () => z.object({ node: name(), handle: name().optional(), waits: z.boolean().optional() }),
    reply: actionsSchema,
  },
  cancel: {
    route: 'POST /actions/cancellations',
    summary: 'Cancel an action on a machine',
    access: { callers: LOCAL_OR_PEER, signed: 'fleet.cancel' },
    audit: { when: 'command' },
    input: () => z.object({ node: name(), handle: name() }),
    reply: actionsSchema,
  },
  undrain: {
    route: 'POST /undrains',
    summary: 'End the drains that failed actions have left on a machine, and list those actions',
    access: { callers: LOCAL_OR_PEER, signed: 'fleet.undrain' },
    audit: { when: 'command' },
    input: () => z.object({ node: name() }),
    reply: actionsSchema,
  },
} as const satisfies Operations
