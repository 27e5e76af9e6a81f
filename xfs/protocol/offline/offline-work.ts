import { RoostError, runTask, type DefinedValue } from '../../../overlay/index.ts'
import { VOLUMES_KIND, type CatalogClient, type Member, type OfflineRouter } from '../data/index.ts'
import { volumeNameOf } from '../objects.ts'
import type { DamagedWork } from './branch-storage.ts'
import { recordFormerConflicts } from './former-conflicts.ts'
import { OfflineBranch } from './offline-branch.ts'
import { OfflineVolume, type OfflineDependencies } from './offline-volume.ts'

/**
 * Lets a node go on using a volume that has no quorum, if its owner allows that and the node has a replica of its
 * catalog. The node then works on a branch (offline-branch.ts), which it merges later (reintegration.ts). See
 * docs/design/storage.md.
 */

/** How often a node with a branch looks for the quorum. */
const MERGE_MS = 2_000
const NAMED_COUNT_MAX = 8

/** A volume's offline work on this node. */
export interface OfflineReport {
  readonly volume: string
  /** When the node went offline, if it still is. */
  readonly sinceMs?: number
  readonly unmergedCount: number
  /** Why the changes have not merged, unless it is for want of a quorum. */
  readonly problem?: { readonly message: string; readonly hint: string }
  readonly damaged: Omit<DamagedWork, 'volume'>[]
}

export class OfflineWork implements OfflineRouter {
  readonly #dependencies: OfflineDependencies
  readonly #volumes = new Map<string, OfflineVolume>()
  #isLoaded = false
  #isMerging = false

  constructor(dependencies: OfflineDependencies) {
    this.#dependencies = dependencies
  }

  /** Reopens the stored branches. It must finish before the node serves requests. */
  async load(): Promise<void> {
    const { host, storage } = this.#dependencies
    const { branches, merged } = await storage.load()
    for (const [id, state] of merged) this.#of(volumeNameOf(id)).restoreMerged(id, state)
    for (const stored of branches)
      this.#of(volumeNameOf(stored.header.volume)).branch = OfflineBranch.reopen(host, storage, stored)
    this.#isLoaded = true
    if (branches.length > 0) this.#startMerging()
  }

  /** Moves the conflicts that an earlier release has stored on this node into their volumes, as the node's user. */
  async recordFormerConflicts(userOf: (volume: string) => Promise<Member>): Promise<void> {
    const { host, volumes } = this.#dependencies
    const due = (): OfflineVolume[] => [...this.#volumes.values()].filter((one) => one.formerConflicts.length > 0)
    const task = { name: 'former-conflicts', intervalMs: MERGE_MS, isQuiet: true, isWanted: () => due().length > 0 }
    if (!task.isWanted()) return
    await runTask(host, task, async (fail) => {
      for (const one of due())
        try {
          await recordFormerConflicts(host, volumes.of(one.name), await userOf(one.name), one)
          await one.forgetFormerConflicts()
        } catch (thrown) {
          fail(thrown, `volume ${one.name}`)
        }
    })
  }

  clientFor(name: string, member: Member): CatalogClient | undefined {
    const known = this.#volumes.get(name)
    const isRouted = known?.branch !== undefined || known?.hasAliases === true || this.isAllowed(name)
    return isRouted ? this.#of(name).clientFor(member) : undefined
  }

  hasBranch(name: string): boolean {
    return !this.#isLoaded || this.#volumes.get(name)?.branch !== undefined || this.#damagedOf(name).length > 0
  }

  isAllowed(name: string): boolean {
    const { volumes, host } = this.#dependencies
    const replica = volumes.replicaOf(name)
    if (!replica) return false
    // A restarted replica applies its log only once there is a leader.
    const isAllowed = replica.volume?.allowsOffline ?? host.groups.stale?.unappliedOf(VOLUMES_KIND, name).some(allows)
    return isAllowed === true && volumes.of(name).group !== undefined
  }

  /** Merges a volume's offline changes at once, and returns their number. Throws if they have to wait. */
  async mergeNow(name: string): Promise<number> {
    const volume = this.#volumes.get(name)
    const changesCount = volume?.branch?.changesCount ?? 0
    await volume?.merge()
    if (!volume?.branch || changesCount === 0) return changesCount
    throw (
      volume.problem ??
      new RoostError('VOLUME_OFFLINE', `the offline changes to volume ${name} have not been merged yet`, {
        hint: 'they merge once the volume has a quorum and no upload is in progress; see `roost status`',
      })
    )
  }

  describeUnmerged(): string | undefined {
    const names = [...this.#volumes.values()].flatMap(({ name, branch }) => (branch?.writer ? name : []))
    return names.length > 0 ? `the offline changes to volume ${names.slice(0, NAMED_COUNT_MAX).join(', ')}` : undefined
  }

  /** Lists the volumes that are offline here, or need a person's attention. */
  report(): OfflineReport[] {
    const damaged = this.#dependencies.storage.listDamaged().map(({ volume }) => volumeNameOf(volume))
    return [...new Set([...this.#volumes.keys(), ...damaged])]
      .sort()
      .map((name) => this.#reportOf(this.#of(name)))
      .filter((one) => one.sinceMs !== undefined || one.damaged.length > 0)
  }

  #reportOf({ name, branch, problem }: OfflineVolume): OfflineReport {
    return {
      volume: name,
      ...(branch && { sinceMs: branch.header.sinceMs }),
      unmergedCount: branch?.changesCount ?? 0,
      ...(problem && { problem: { message: problem.message, hint: remedyFor(name, problem) } }),
      damaged: this.#damagedOf(name).map(({ path, reason }) => ({ path, reason })),
    }
  }

  #damagedOf(name: string): DamagedWork[] {
    return this.#dependencies.storage.listDamaged().filter(({ volume }) => volumeNameOf(volume) === name)
  }

  #of(name: string): OfflineVolume {
    const volume = this.#volumes.get(name) ?? new OfflineVolume(name, this.#dependencies, () => this.#startMerging())
    this.#volumes.set(name, volume)
    return volume
  }

  #startMerging(): void {
    if (this.#isMerging) return
    this.#isMerging = true
    const busy = (): OfflineVolume[] => [...this.#volumes.values()].filter(({ isBusy }) => isBusy)
    const isWanted = (): boolean => {
      this.#isMerging &&= busy().length > 0
      return this.#isMerging
    }
    void runTask(this.#dependencies.host, { name: 'offline merging', intervalMs: MERGE_MS, isWanted }, async (fail) => {
      await Promise.all(busy().map((one) => one.merge().catch((thrown: unknown) => fail(thrown, `volume ${one.name}`))))
    })
  }
}

function remedyFor(name: string, { code, hint }: RoostError): string {
  return code === 'KEY_REQUIRED' ? `run \`roost fs merge ${name}\` on this machine, with the volume's key` : hint
}

function allows(command: DefinedValue): boolean {
  return (command as { readonly allowsOffline?: unknown }).allowsOffline === true
}
