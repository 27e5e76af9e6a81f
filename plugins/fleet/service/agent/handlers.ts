import { userInfo } from 'node:os'
import { findUnknownNames, parseUserExpression, RoostError, unknownNameText } from '../../../../overlay/index.ts'
import { hasEnded, isKind, KINDS, namedWork, TIMEOUT_MS_DEFAULT, type Work } from '../../agent/index.ts'
import type { ActionQueue } from '../../queue/index.ts'
import type { Fleet, Handlers, SignedCall } from '../part.ts'
import { relayToTarget } from '../peers.ts'
import type { AgentApi } from '../running-parts.ts'
import { currentProfile, offeredActions } from './converge.ts'
import { notEnrolled } from './enrollment.ts'
import { OPERATIONS, type actionsSchema, type ActionsReply, type EnrollmentPreview } from './operations.ts'
import { reportOf } from './reports.ts'
import { findTargets } from './targets.ts'

/** How long a read waits for an action to end. */
const WAIT_MS = 10_000

export function agentHandlers(fleet: Fleet, agent: AgentApi, queue: ActionQueue): Handlers<typeof OPERATIONS> {
  const { host } = fleet
  const read = async (handle?: string): Promise<ActionsReply> => {
    if (handle === undefined) return { actions: queue.list().map((action) => reportOf(action, host.trust)) }
    const action = queue.get(handle)
    return {
      actions: action ? [{ ...reportOf(action, host.trust, 'full'), output: await queue.outputOf(handle) }] : [],
    }
  }
  const cancel = async (handle: string, by: string): Promise<ActionsReply> => {
    if (queue.get(handle)) await queue.cancel(handle, `cancelled by ${by}`)
    return read(handle)
  }
  const status = async (): Promise<object> => ({
    isEnrolled: agent.enrollment() !== undefined,
    enrollment: agent.enrollment(),
    user: unixUser(),
    version: (await currentProfile(fleet))?.version,
    drains: Object.values(agent.drains()),
    actions: (await read()).actions.filter((action) => !hasEnded(action)),
  })
  /** Handles a signed request here, or passes it unchanged to the machine that it names. */
  const atTarget = async (
    operation: { readonly route: string; readonly reply: typeof actionsSchema },
    call: SignedCall<{ readonly node: string }>,
    handle: () => Promise<ActionsReply>,
  ): Promise<ActionsReply> => {
    if (call.input.node !== host.self) return relayToTarget(host, operation, call)
    if (!agent.enrollment()) throw notEnrolled()
    return handle()
  }
  return {
    status,
    preview: ({ input }) => preview(fleet, input.allow),
    async enroll({ input: { limit }, caller }) {
      await agent.setEnrollment({ atMs: Date.now(), limit })
      const detail = limit ? [...limit.kinds, ...Object.keys(limit.actions)].join(', ') : 'everything'
      host.audit?.record({ action: 'fleet.allow', member: caller.member?.id, object: host.self, detail })
      return status()
    },
    leave: () => agent.setEnrollment(undefined).then(status),
    readOwn: ({ input }) => read(input.handle),
    cancelOwn: ({ input }) => cancel(input.handle, "the machine's owner"),
    async targets({ input: { where } }) {
      const targets = await findTargets(host, where)
      const unknown = await findUnknownNames(parseUserExpression(where), host.nodes)
      return { targets, ...(unknown.length > 0 && { warnings: unknown.map((one) => unknownNameText(one)) }) }
    },
    run: (call) =>
      atTarget(OPERATIONS.run, call, async () => {
        const { handle, work: asked, timeoutMs, isUrgent } = call.input
        const work = await workOf(fleet, asked)
        const origin = 'command' in asked ? 'fleet exec' : 'fleet run'
        const options = { timeoutMs: timeoutMs ?? work.timeoutMs, isUrgent: isUrgent ?? work.isUrgent }
        await queue.submit({ ...work, ...options, handle, by: call.admin.id, origin })
        return read(handle)
      }),
    read: (call) =>
      atTarget(OPERATIONS.read, call, async () => {
        const { handle, waits } = call.input
        if (handle === undefined || !waits) return read(handle)
        const timeout = new AbortController()
        const timer = setTimeout(() => timeout.abort(), WAIT_MS)
        await queue.wait(handle, timeout.signal).finally(() => clearTimeout(timer))
        return read(handle)
      }),
    cancel: (call) => atTarget(OPERATIONS.cancel, call, () => cancel(call.input.handle, call.admin.name)),
    undrain: (call) =>
      atTarget(OPERATIONS.undrain, call, async () => {
        const failed = agent.failedWhileDrained()
        for (const { handle } of failed) await agent.undrain(handle)
        const other = host.maintenance.windows().find(({ fromMs }) => fromMs <= host.runtime.wallMs)
        if (other) throw new RoostError('CONFLICT', `still drained (${other.reason})`)
        return { actions: failed.map((action) => reportOf(action, host.trust)) }
      }),
  }
}

async function workOf(fleet: Fleet, asked: { command: string } | { action: string }): Promise<Work> {
  if ('action' in asked) return namedWork(asked.action, (await currentProfile(fleet))?.actions)
  return { task: { type: 'exec', ...asked }, timeoutMs: TIMEOUT_MS_DEFAULT, isIntrusive: false, isUrgent: false }
}

async function preview(fleet: Fleet, allow: readonly string[] | undefined): Promise<EnrollmentPreview> {
  const { trust } = fleet.host
  const admins = trust.members?.list().filter(({ id, role }) => role === 'admin' && !trust.removed?.().has(id)) ?? []
  const about = { user: unixUser(), admins: admins.map(({ name }) => name) }
  if (!allow) return about
  const names = allow.filter((name) => !isKind(name))
  const offered = new Map(names.length > 0 ? Object.entries(await offeredActions(fleet)) : [])
  const pinned = names.map((name): [string, string] => {
    const command = offered.get(name)?.command
    if (command !== undefined) return [name, command]
    throw new RoostError('ACTION_NOT_FOUND', `--allow: "${name}" is neither built in nor in this machine's profile`, {
      hint: `choose from ${[...KINDS, ...offered.keys()].join(', ')}`,
    })
  })
  return {
    ...about,
    limit: { kinds: KINDS.filter((kind) => allow.includes(kind)), actions: Object.fromEntries(pinned) },
  }
}

function unixUser(): string {
  try {
    return userInfo().username
  } catch {
    // A container can run with an id that has no name.
    return String(process.getuid?.())
  }
}
