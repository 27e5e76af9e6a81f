import { z } from '@hono/zod-openapi'
import { body, createRouter, json, route } from '../../../lib/http/routes/index.ts'
import type { Caller, Member } from '../../../overlay/contract/index.ts'
import { CERTIFICATE_MS, LOCAL } from '../../../overlay/index.ts'
import type { HandOver } from './handover-routes.ts'
import type { SessionSurface } from './session-routes.ts'

const strings = z.array(z.string())
const named = z.object({ id: z.string(), name: z.string() })
const name = z.string().min(1).max(256)
const names = z.array(name).min(1).max(256)
const role = z.enum(['admin', 'member', 'node'])
const state = z.enum(['active', 'revoked', 'void', 'unlisted']).openapi({
  description:
    '`void`: its invitation was invalidated. `unlisted`: it joined before the grid had a roster and is not recorded yet.',
})
const recoveryFile = z.object({ text: z.string().max(16_384) })

const membersSchema = z
  .object({
    members: z.array(named.extend({ role, state, groups: strings, invitedBy: strings, heir: z.string().optional() })),
    nodes: z.array(named.extend({ state, owners: strings, invitedBy: strings, isClient: z.boolean().optional() })),
    admins: strings.openapi({ description: 'Member ids, most senior first.' }),
    inviters: strings.openapi({
      description: 'Who may invite besides the admins: member ids, `group:NAME` and `everyone`.',
    }),
    hasBackup: z.boolean(),
    isDissolved: z.boolean(),
  })
  .openapi('VoMembers')
const revokeRequestSchema = z.object({
  targets: names.openapi({ description: 'Names or ids of members and nodes.' }),
  drainMs: z.int().min(0).max(CERTIFICATE_MS, 'expected at most 30 days').optional(),
  undo: z.boolean().optional().openapi({ description: 'Whether to invalidate everything that they ever signed.' }),
  force: z
    .boolean()
    .optional()
    .openapi({ description: 'Whether to skip the check that no volume, file or job result is lost.' }),
})
const revokeSchema = z.object({
  revoked: z.array(named),
  invited: z.array(named).openapi({ description: 'Those whom they invited or appointed, and who remain in the grid.' }),
  warnings: strings,
})
const renameRequestSchema = z.object({ member: name, name })
const roleRequestSchema = z.object({ member: name, role })
const groupRequestSchema = z.object({ group: name, members: names, isIn: z.boolean() })
const invitersRequestSchema = z.object({
  names: names.openapi({ description: 'Members, groups or `everyone`.' }),
  isIn: z.boolean(),
})
const ticketSchema = z
  .object({
    id: z.string(),
    state: z.enum(['open', 'used', 'expired', 'cancelled']),
    role,
    uses: z.number(),
    usedCount: z.number(),
    labels: strings,
    expiresAtMs: z.number(),
    issuer: named,
    node: named,
  })
  .openapi('VoTicket')
const refusal = z.object({ code: z.string(), message: z.string(), hint: z.string() }).optional()
const permissionsSchema = z.object({ member: refusal, admin: refusal, invite: refusal })

export type PermissionsReport = z.infer<typeof permissionsSchema>
export type MembersReport = z.infer<typeof membersSchema>
/** Only a forced removal of a machine that is down sets `isDead`. */
export type RevokeRequest = z.infer<typeof revokeRequestSchema> & { readonly isDead?: boolean }
export type RevokeReport = z.infer<typeof revokeSchema>
export type RenameRequest = z.infer<typeof renameRequestSchema>
export type RoleRequest = z.infer<typeof roleRequestSchema>
export type GroupRequest = z.infer<typeof groupRequestSchema>
export type InvitersRequest = z.infer<typeof invitersRequestSchema>
export type TicketReport = z.infer<typeof ticketSchema>

/** The operations behind the membership routes. They act as the daemon's user. */
export interface VoSurface {
  readonly sessions: SessionSurface
  members(): MembersReport
  member(nameOrId: string): Member
  rename(request: RenameRequest): Promise<Member>
  revoke(request: RevokeRequest): Promise<RevokeReport>
  /** Returns what `revoke` would, or throws its error, without changing anything. */
  previewRevocation(request: RevokeRequest): Promise<RevokeReport>
  permissions(caller: Caller): PermissionsReport
  setRole(request: RoleRequest): Promise<Member & { warnings: string[] }>
  setGroup(request: GroupRequest): Promise<void>
  setInviters(request: InvitersRequest): Promise<void>
  readonly handOver: HandOver
  tickets(): TicketReport[]
  /** Returns warnings. */
  cancelTicket(id: string, caller?: Caller): Promise<string[]>
  startBackup(): string
  confirmBackup(text: string): Promise<boolean>
  recover(text: string): Promise<Member>
  /** Returns the file of the new key. */
  rotate(): Promise<string>
  /** Returns warnings. */
  dissolve(grid: string): Promise<string[]>
}

export const routes = {
  members: route('GET /vo/members', {
    summary: "List the grid's members and nodes",
    access: { callers: LOCAL },
    responses: json(membersSchema, 'The roster'),
  }),
  member: route('GET /vo/members/{name}', {
    summary: 'Find a member by name, `NAME@MACHINE`, id or part of an id',
    access: { callers: LOCAL },
    request: { params: z.object({ name }) },
    responses: json(named, 'The member'),
  }),
  rename: route('POST /vo/names', {
    summary: 'Rename a member',
    access: { callers: ['owner'], role: 'admin' },
    audit: { action: 'vo.rename', object: 'member', fields: ['name'] },
    request: body(renameRequestSchema),
    responses: json(named, 'The member'),
  }),
  revoke: route('POST /vo/revocations', {
    summary: 'Revoke members or nodes',
    access: { callers: ['owner'], role: 'admin' },
    audit: { action: 'vo.revoke', object: 'targets' },
    request: body(revokeRequestSchema),
    responses: json(revokeSchema, 'The outcome'),
  }),
  previewRevocation: route('POST /vo/revocations/preview', {
    summary: 'Check a revocation without making it',
    access: { callers: ['owner'], role: 'admin' },
    audit: { when: 'refused' },
    request: body(revokeRequestSchema),
    responses: json(revokeSchema, 'The outcome that the revocation would have'),
  }),
  permissions: route('GET /vo/permissions', {
    summary: 'Check whether the caller can act as a member, invite, and act as an admin through this daemon',
    access: { callers: LOCAL, scope: 'read' },
    responses: json(permissionsSchema, 'The reason for each role that the caller cannot use'),
  }),
  role: route('POST /vo/roles', {
    summary: "Set a member's role",
    access: { callers: ['owner'], role: 'admin' },
    audit: { action: 'vo.role', object: 'member', fields: ['role'] },
    request: body(roleRequestSchema),
    responses: json(named.extend({ warnings: strings }), 'The member'),
  }),
  group: route('POST /vo/groups', {
    summary: 'Add members to a group, or remove them',
    access: { callers: ['owner'], role: 'admin' },
    audit: { action: 'vo.group', object: 'members', fields: ['group', 'isIn'] },
    request: body(groupRequestSchema),
    responses: json(membersSchema, 'The new roster'),
  }),
  inviters: route('POST /vo/inviters', {
    summary: 'Give or take back the right to invite',
    access: { callers: ['owner'], role: 'admin' },
    audit: { action: 'vo.inviter', object: 'names', fields: ['isIn'] },
    request: body(invitersRequestSchema),
    responses: json(membersSchema, 'The new roster'),
  }),
  tickets: route('GET /vo/tickets', {
    summary: 'List tickets, without their secrets',
    access: { callers: LOCAL },
    responses: json(z.object({ tickets: z.array(ticketSchema) }), 'Tickets'),
  }),
  cancel: route('DELETE /vo/tickets/{id}', {
    summary: 'Cancel a ticket',
    access: { callers: LOCAL, role: 'member' },
    audit: { action: 'vo.ticket.cancel' },
    request: { params: z.object({ id: name }) },
    responses: json(z.object({ id: z.string(), warnings: strings }), 'The ticket is cancelled'),
  }),
  startBackup: route('POST /vo/backup', {
    summary: 'Get the text of a recovery file; save it, then confirm with PUT',
    access: { callers: ['owner'], role: 'admin', console: false },
    audit: { action: 'vo.backup.export' },
    responses: json(recoveryFile, 'The secret text'),
  }),
  confirmBackup: route('PUT /vo/backup', {
    summary: 'Confirm that a recovery file has been saved',
    access: { callers: ['owner'], role: 'admin', console: false },
    audit: { action: 'vo.backup' },
    request: body(recoveryFile),
    responses: json(z.object({ outranksAll: z.boolean() }), 'The file is valid'),
  }),
  recover: route('POST /vo/recover', {
    summary: "Make the daemon's user an admin with a recovery file",
    // The recovery file is the credential.
    access: { callers: ['owner'], console: false },
    audit: { action: 'vo.recover' },
    request: body(recoveryFile),
    responses: json(named, 'The new admin'),
  }),
  rotate: route('POST /vo/rotate', {
    summary: "Replace the admin key of the daemon's user",
    access: { callers: ['owner'], role: 'admin', console: false },
    audit: { action: 'vo.rotate' },
    responses: json(z.object({ file: z.string() }), 'The path of the new key'),
  }),
  dissolve: route('POST /vo/dissolve', {
    summary: 'End the grid permanently',
    access: { callers: ['owner'], role: 'admin', console: false },
    audit: { action: 'vo.dissolve' },
    request: body(z.object({ grid: name })),
    responses: json(z.object({ warnings: strings }), 'The grid is dissolved'),
  }),
}

/** Creates the membership routes. */
export function voRoutes(vo: VoSurface) {
  return createRouter()
    .openapi(routes.members, (context) => context.json(vo.members(), 200))
    .openapi(routes.member, (context) => context.json(vo.member(context.req.valid('param').name), 200))
    .openapi(routes.rename, async (context) => context.json(await vo.rename(context.req.valid('json')), 200))
    .openapi(routes.revoke, async (context) => context.json(await vo.revoke(context.req.valid('json')), 200))
    .openapi(routes.previewRevocation, async (context) =>
      context.json(await vo.previewRevocation(context.req.valid('json')), 200),
    )
    .openapi(routes.permissions, (context) => context.json(vo.permissions(context.env.caller), 200))
    .openapi(routes.role, async (context) => context.json(await vo.setRole(context.req.valid('json')), 200))
    .openapi(routes.group, async (context) => {
      await vo.setGroup(context.req.valid('json'))
      return context.json(vo.members(), 200)
    })
    .openapi(routes.inviters, async (context) => {
      await vo.setInviters(context.req.valid('json'))
      return context.json(vo.members(), 200)
    })
    .openapi(routes.tickets, (context) => context.json({ tickets: vo.tickets() }, 200))
    .openapi(routes.cancel, async (context) => {
      const { id } = context.req.valid('param')
      return context.json({ id, warnings: await vo.cancelTicket(id, context.env.caller) }, 200)
    })
    .openapi(routes.startBackup, (context) => context.json({ text: vo.startBackup() }, 200))
    .openapi(routes.confirmBackup, async (context) =>
      context.json({ outranksAll: await vo.confirmBackup(context.req.valid('json').text) }, 200),
    )
    .openapi(routes.recover, async (context) => context.json(await vo.recover(context.req.valid('json').text), 200))
    .openapi(routes.rotate, async (context) => context.json({ file: await vo.rotate() }, 200))
    .openapi(routes.dissolve, async (context) =>
      context.json({ warnings: await vo.dissolve(context.req.valid('json').grid) }, 200),
    )
}
