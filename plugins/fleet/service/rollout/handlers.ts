import type { NodeInfo, Trust, Workload } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import {
  countStates,
  FLEET_GROUP,
  orderOf,
  probeOf,
  SIGNED_ACTIONS,
  type Participant,
  type Row,
} from '../../protocol/index.ts'
import type { Fleet, Handlers } from '../part.ts'
import type { FleetGroup } from './group.ts'
import type { OPERATIONS, RolloutDetails, RolloutView } from './operations.ts'

const NAMES = new Intl.Collator('en', { numeric: true })

export function rolloutHandlers(
  fleet: Fleet,
  group: FleetGroup,
  participant: () => Promise<Participant>,
): Handlers<typeof OPERATIONS> {
  const [{ host }, { client }] = [fleet, group]
  const details = async (id: number): Promise<RolloutDetails> => {
    const [row] = await client.rows('rollouts', id)
    if (!row && id > 0) throw new RoostError('ROLLOUT_NOT_FOUND', `rollout ${id} not found`)
    if (!row)
      throw new RoostError('ROLLOUT_NOT_FOUND', 'there has been no rollout', {
        hint: 'see `roost fleet rollout --help`',
      })
    const order = orderOf(row.signed)
    const known = new Map(host.grid.known().map((node) => [node.id, node]))
    const nodes = (await client.rows('targets', order.id)).map((target) =>
      isLeftDrained(order.id, target, known.get(target.id)) ? { ...target, isDrained: true as const } : target,
    )
    nodes.sort((one, other) => NAMES.compare(one.name, other.name))
    // The rollout may have advanced between the two reads.
    return { ...viewOf({ ...row, counts: countStates(nodes) }, host.trust), nodes }
  }
  return {
    list: async () => ({ rollouts: (await client.rows('rollouts')).map((row) => viewOf(row, host.trust)).reverse() }),
    get({ params: { id = '' } }) {
      if (/^(latest|[1-9]\d{0,9})$/.test(id)) return details(Number(id) || 0)
      throw new RoostError('USAGE', `expected the number of a rollout, not ${JSON.stringify(id)}`)
    },
    async start({ signed }) {
      const { id, where } = orderOf(signed)
      host.audit?.describe(SIGNED_ACTIONS.start, { object: `rollout ${id}` })
      const targets = (await (await fleet.part('agent')).findTargets(where)).filter(({ isEnrolled }) => isEnrolled)
      if (targets.length === 0) throw new RoostError('NOT_ENROLLED', `no enrolled machine matches ${where}`)
      await client.start(signed, targets)
      return details(id)
    },
    async control({ signed, input }) {
      host.audit?.describe(SIGNED_ACTIONS.control, { object: `rollout ${input.id}`, detail: input.verb })
      await details(input.id)
      await client.execute({ type: 'control', signed })
      return details(input.id)
    },
    async create({ input, admin }) {
      await group.ensure(input.isForced ? admin.id : undefined)
      return { versionsCount: (await client.versions()).length }
    },
    register({ input, caller: { peer = host.self } }) {
      const { members } = host.trust
      if (input.type === 'create' && input.isForced && members?.get(members.sponsorOf(peer) ?? '')?.role !== 'admin')
        throw new RoostError('DENIED', "only an admin's machine can force the creation of the fleet's group")
      return group.registry.answer(peer, FLEET_GROUP, input)
    },
    async probe() {
      const isDrained = host.maintenance.windows().some(({ fromMs }) => fromMs <= host.runtime.wallMs)
      const idle = new Set(await host.service<Workload | undefined>('roost.workload')?.idleGroups?.())
      const groups = host.groups.list().filter(({ id }) => !idle.has(id))
      return probeOf(!isDrained, groups)
    },
    step: async ({ input, caller: { peer = host.self } }) => (await participant()).answer(peer, input),
  }
}

/** Returns whether a machine advertises a drain that a rollout has left behind. */
function isLeftDrained(id: number, { state }: Row<'targets'>, node: Pick<NodeInfo, 'attributes'> | undefined): boolean {
  return (state === 'failed' || state === 'skipped') && node?.attributes['Maintenance'] === `fleet: rollout ${id}`
}

function viewOf({ signed, ...row }: Row<'rollouts'>, trust: Trust): RolloutView {
  const { id, change, where, check, batchCount, minAvailableCount } = orderOf(signed)
  return {
    id,
    ...(change.type === 'profile' ? { version: change.version } : { action: change.name }),
    where,
    check,
    batchCount,
    minAvailableCount,
    by: trust.members?.get(signed.signer)?.name ?? signed.signer,
    startedAtMs: signed.statement.atMs,
    nodesCount: Object.values(row.counts).reduce((sum, count) => sum + count, 0),
    ...row,
  }
}
