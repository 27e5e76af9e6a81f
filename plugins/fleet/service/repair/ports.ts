import { randomBytes } from 'node:crypto'
import type { AlertConditions, Host } from '../../../../overlay/contract/index.ts'
import { asRoostError, RoostError, type PeerId } from '../../../../overlay/index.ts'
import { hasEnded, namedWork, type Action, type Submission } from '../../agent/index.ts'
import type { NodeProfile } from '../../profile/index.ts'
import type { Attempt, RepairPorts, RepairRule } from '../../protocol/repair/index.ts'
import { ruleOf } from '../../repair/index.ts'
import type { Fleet } from '../part.ts'
import { askNode } from '../peers.ts'
import type { AgentApi } from '../running-parts.ts'
import { EnrolledCount } from './enrolled-count.ts'
import { ruleNamesSchema } from './operations.ts'

/** Precedes a rule's name in the origin of its actions and in the key of its drain. */
const PREFIX = 'rule '
const CONFIRM_MS_MAX = 5_000

/** Connects the repair rules to the other parts. `wake` is called when one of their actions ends. */
export async function repairPorts(fleet: Fleet, save: RepairPorts['save'], wake: () => void): Promise<RepairPorts> {
  const { host } = fleet
  const [agent, profiles, { group }] = await Promise.all([
    fleet.part('agent'),
    fleet.part('profiles'),
    fleet.part('rollout'),
  ])
  const namesSchema = ruleNamesSchema()
  const enrolled = new EnrolledCount(host)
  const submit = async (handle: string, rule: string, action: string): Promise<Action> => {
    const current = profiles.current()
    if (!current) throw new RoostError('NOT_ENROLLED', 'the machine has no profile')
    const queued = await agent.submit(submissionOf(current, rule, action, handle))
    agent.wait(handle).then(wake, wake)
    return queued
  }
  return {
    rules: () => rulesOf(host, agent, agent.enrollment() && profiles.current(), enrolled),
    async observe(trigger) {
      const alerts = host.service<AlertConditions | undefined>('roost.alert-conditions')
      if (!alerts) return { verdict: 'unknown', detail: 'the monitor plugin is turned off' }
      return trigger.type === 'alert' ? alerts.checkAlert(trigger.name) : alerts.check(trigger)
    },
    newHandle: () => randomBytes(6).toString('hex'),
    async attempt(handle, rule, action) {
      try {
        return attemptOf(agent.get(handle) ?? (await submit(handle, rule, action)))
      } catch (error) {
        return { type: 'ended', result: `was refused: ${asRoostError(error).message}` }
      }
    },
    async cancel(handle, reason) {
      if (agent.get(handle)) await agent.cancel(handle, reason)
    },
    drains: () =>
      Object.keys(agent.drains()).flatMap((key) => (key.startsWith(PREFIX) ? key.slice(PREFIX.length) : [])),
    setDrain: (rule, isDrained) =>
      isDrained && agent.enrollment() ? agent.drain(PREFIX + rule, PREFIX + rule) : agent.undrain(PREFIX + rule),
    save,
    onEvent({ type, rule, detail, isDryRun }) {
      host.log.info({ rule, detail, isDryRun }, `repair ${type}`)
      // The agent records actions and drains.
      if (!isDryRun && (type === 'escalated' || type === 'resolved'))
        host.audit?.record({ action: `fleet.repair.${type}`, object: host.self, detail: `${rule}: ${detail}` })
    },
    async request(wanted) {
      const reply = await group.repair(wanted)
      if (reply.refusals.length > 0) enrolled.countOtherCells().catch(() => {})
      return reply
    },
    records: () => group.repairs(),
    async failuresOf(node) {
      return namesSchema.parse(await askNode(host, node, '/repairs/failures', {}, AbortSignal.timeout(CONFIRM_MS_MAX)))
        .rules
    },
    nameOf: (node) => nameOf(host, node),
  }
}

export function nameOf({ nodes, trust }: Host, node: PeerId): string {
  return (nodes.get(node) ?? trust.members?.nodes?.().find(({ id }) => id === node))?.name ?? node
}

function rulesOf(
  { trust }: Host,
  agent: AgentApi,
  current: NodeProfile | undefined,
  enrolled: EnrolledCount,
): RepairRule[] {
  if (!current?.profile.rules) return []
  const enrolledCount = enrolled.get()
  const isByAdmin = trust.members?.get(current.by)?.role === 'admin' && !trust.removed?.().has(current.by)
  return Object.entries(current.profile.rules).map(([name, entry]) => {
    const work = entry.run === undefined ? undefined : submissionOf(current, name, entry.run, '')
    const objection = isByAdmin
      ? work && agent.refusalOf(work)?.message
      : 'the signer of the profile is no longer an admin; apply it and roll it out again'
    return { ...ruleOf(name, entry, { isIntrusive: work?.isIntrusive ?? false, enrolledCount }), objection }
  })
}

function submissionOf({ profile, by }: NodeProfile, rule: string, action: string, handle: string): Submission {
  return { ...namedWork(action, profile.actions), handle, by, origin: PREFIX + rule }
}

function attemptOf({ state, reason, startedAtMs }: Action): Attempt {
  if (!hasEnded({ state })) return { type: startedAtMs === undefined ? 'queued' : 'running' }
  return { type: 'ended', result: reason === undefined ? state : `${state}: ${reason}` }
}
