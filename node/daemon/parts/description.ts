import { steadyClock } from '../../clock/index.ts'
import { MachineLending } from '../../lending/index.ts'
import { readMachineSigns } from '../../measure/index.ts'
import { GridPolicy } from '../../policy/index.ts'
import { MaintenancePlan } from '../maintenance.ts'
import { KnownNodes, OwnAvailability } from '../presence/index.ts'
import { loadFormats } from '../plugins.ts'
import { SelfDescription } from '../self-description.ts'
import { NodeStateStore } from '../state-store.ts'
import type { Connected } from './connection.ts'

export interface Described extends Connected {
  readonly stateStore: NodeStateStore
  readonly policy: GridPolicy
  readonly maintenance: MaintenancePlan
  readonly lending: MachineLending
  readonly availability: OwnAvailability
  readonly remembered: KnownNodes
  readonly self: SelfDescription
}

/** Loads what the node has stored about itself and the grid, and measures the machine. */
export async function describeNode(earlier: Connected, cleanups: AsyncDisposableStack): Promise<Described> {
  const { options, dependencies, log, data, runtime, vo, network } = earlier
  const stateStore = new NodeStateStore(data, log)
  const policy = new GridPolicy({ vo, network, log })
  const maintenance = new MaintenancePlan(stateStore, runtime)
  await maintenance.load()
  maintenance.isOnTrial = earlier.trial.isOn
  const lending = await MachineLending.open(
    { path: data.file('offer.json'), runtime, log, owner: () => vo.trust.user },
    options.offer,
  )
  const availability = await openAvailability(earlier, cleanups)
  const isInGrid = (id: string): boolean =>
    vo.roster.view.standingOf('node', id) === 'active' && !vo.roster.view.nodes.get(id)?.isClient
  const remembered = new KnownNodes({ path: data.file('known-nodes.json'), runtime, log, isInGrid })
  cleanups.defer(() => remembered.save())
  const formats = await loadFormats(options.plugins, dependencies.builtInPlugins)
  const described = { ...options, version: dependencies.version }
  const self = new SelfDescription(stateStore, described, {
    attributes: () => ({
      ...formats,
      ...maintenance.attributes(),
      ...lending.attributes(),
      ...availability.attributes(),
    }),
  })
  cleanups.defer(() => self.stop())
  await self.load()
  return { ...earlier, stateStore, policy, maintenance, lending, availability, remembered, self }
}

async function openAvailability(earlier: Connected, cleanups: AsyncDisposableStack): Promise<OwnAvailability> {
  const { options, log, data, runtime, isClient } = earlier
  const availability = new OwnAvailability(
    { path: data.file('availability.json'), runtime, log, isEphemeral: options.ephemeral },
    options.availability,
  )
  if (options.chosenAvailability) await availability.choose(options.chosenAvailability)
  cleanups.defer(() => availability.save())
  if (isClient) return availability
  availability.guess(readMachineSigns())
  // Not every suspend is announced. A stalled process can also see the clock jump, so the kernel has to confirm it.
  const stopWatching = steadyClock.onJump(() => {
    if (readMachineSigns().hasSuspended) availability.noteSuspend()
  })
  cleanups.defer(stopWatching)
  const { kind, reason, hint } = availability.report()
  log.info({ kind, reason, hint }, "this machine's availability")
  return availability
}
