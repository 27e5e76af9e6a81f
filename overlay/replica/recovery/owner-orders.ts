import { splitGroupId, type OwnerRebuild, type Rebuild } from './generations.ts'
import type { AnyService } from '../model/index.ts'
import type { GroupInspector } from './hooks.ts'

/**
 * Decides which orders of members without admin rights a node obeys. Any member can sign one, and the roster does not
 * know who owns a group. So a node obeys only if one of its own replicas shows that the signer may rebuild the group.
 * A node without a replica never obeys: it finds the group in the directory as it always does, and may join it.
 */
export class OwnerOrders {
  #orders: readonly OwnerRebuild[] = []
  readonly #verdicts = new Map<string, boolean>()

  get obeyed(): OwnerRebuild[] {
    return this.#orders.filter((order) => this.#verdicts.get(ownerOrderKey(order)) === true)
  }

  /** The orders that no replica on this node has confirmed or refuted. */
  get undecided(): OwnerRebuild[] {
    return this.#orders.filter((order) => !this.#verdicts.has(ownerOrderKey(order)))
  }

  follow(orders: readonly OwnerRebuild[]): void {
    this.#orders = orders
  }

  /** Judges the undecided orders by the stored replicas. `read` returns nothing for one that no plugin can read. */
  async judge(
    stored: readonly string[],
    read: (id: string) => Promise<{ readonly service: AnyService; readonly inspector: GroupInspector } | undefined>,
  ): Promise<void> {
    for (const [group, orders] of Map.groupBy(this.undecided, (order) => order.group)) {
      const verdicts = new Map<string, boolean>()
      for (const id of stored.filter((one) => splitGroupId(one).group === group)) {
        const replica = await read(id)
        for (const order of orders) {
          const verdict = replica?.inspector.mayRebuild?.(replica.service, order)
          if (verdict !== undefined && !verdicts.get(ownerOrderKey(order))) verdicts.set(ownerOrderKey(order), verdict)
        }
      }
      for (const [key, verdict] of verdicts) this.#verdicts.set(key, verdict)
    }
  }
}

/** Identifies an owner's order. Another member could sign one with the same successor. */
export function ownerOrderKey({ owner, successor, generation }: OwnerRebuild): string {
  return `${owner} ${successor} ${generation}`
}

/** Reports whether a member's order concerns one volume or job log, and nothing else. */
export function isOwnersToGive({ group, successor, source, original }: Rebuild): boolean {
  const { kind, isRebuilt } = splitGroupId(successor)
  const isOneGroup = [successor, source, original].every((id) => splitGroupId(id).group === group)
  const isOwnable = kind === 'volume' || kind === 'jobs'
  return isOwnable && isOneGroup && isRebuilt && successor !== source && !splitGroupId(original).isRebuilt
}
