import type { RosterView } from '../../overlay/index.ts'
import type { MachineLending } from '../lending/index.ts'
import type { DaemonRecovery, RecoveryDependencies } from '../recovery/index.ts'
import type { MaintenancePlan } from './maintenance.ts'

/** Returns a function that loads the recovery routes' implementation when it is first needed. */
export function lazyRecovery(parts: RecoveryDependencies): () => Promise<DaemonRecovery> {
  let loading: Promise<DaemonRecovery> | undefined
  return () => (loading ??= import('../recovery/index.ts').then((module) => new module.DaemonRecovery(parts)))
}

/** Applies the roster's rebuilds, retirements and cordons, now and on each change. Returns a function that stops that. */
export function followRecoveryOrders(
  { vo: { roster }, groups, network }: Pick<RecoveryDependencies, 'vo' | 'groups' | 'network'>,
  { maintenance, lending }: { readonly maintenance: MaintenancePlan; readonly lending: MachineLending },
  onDrainChanged: () => void,
): () => void {
  const follow = ({ rebuilds, ownerRebuilds, retiring, nodes, cordons }: RosterView): void => {
    groups.recovery.follow({ rebuilds, ownerRebuilds, retiring })
    void lending.setRetiring(nodes.get(network.self)?.isLeaving === true)
    maintenance.cordons = cordons
    const [isRetiring, cordon] = [retiring.has(network.self), cordons.get(network.self)]
    if (maintenance.isRetiring === isRetiring && maintenance.ownCordon === cordon) return
    maintenance.isRetiring = isRetiring
    maintenance.ownCordon = cordon
    onDrainChanged()
  }
  follow(roster.view)
  return roster.watch(() => follow(roster.view))
}
