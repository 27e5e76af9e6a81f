import type { Host } from '../../overlay/contract/index.ts'
import { VolumeSession, type Copies, type Member, type Stores, type Volumes } from '../protocol/index.ts'
import { toVolumeReport } from './files.ts'
import type { VolumeReport } from './schemas.ts'
import type { Policy, Replica } from './maintenance-schemas.ts'

export interface MaintenanceDependencies {
  readonly host: Pick<Host, 'runtime'>
  readonly volumes: Volumes
  readonly copies: Copies
  readonly stores: Stores
}

/** Implements the administrative operations on volumes and their replicas. */
export class VolumeMaintenance {
  readonly #dependencies: MaintenanceDependencies

  constructor(dependencies: MaintenanceDependencies) {
    this.#dependencies = dependencies
  }

  async setPolicy(name: string, policy: Policy, member: Member): Promise<VolumeReport> {
    const { volumes, stores } = this.#dependencies
    if (policy.where || policy.copiesCount) {
      const before = await volumes.of(name).info()
      const { where = before.where, copiesCount = before.copiesCount } = policy
      if (where) await stores.requireMatches(where, copiesCount)
    }
    const known = Object.fromEntries(Object.entries(policy).filter(([, value]) => value !== undefined))
    const ended = policy.schedule === null && { schedule: { everyMs: 0, keptCount: 1 } }
    await this.#use(name, member).execute('done', { type: 'set-policy', ...known, ...ended })
    await this.requestRepair(name)
    return toVolumeReport(name, await volumes.of(name).info())
  }

  async rebalance(name: string, member: Member): Promise<{ atMs: number }> {
    await this.#use(name, member).execute('done', { type: 'rebalance' })
    return this.requestRepair(name)
  }

  async revoke(name: string, member: Member): Promise<void> {
    await this.#use(name, member).execute('done', { type: 'revoke' })
  }

  async requestRepair(name: string): Promise<{ atMs: number }> {
    const { atMs } = await this.#dependencies.volumes.of(name).query('tended', { type: 'tend' })
    return { atMs }
  }

  async replica(name: string, { path, store, action }: Replica, member: Member): Promise<{ piecesCount: number }> {
    return { piecesCount: await this.#dependencies.copies[action](this.#use(name, member), path, store) }
  }

  #use(name: string, member: Member): VolumeSession {
    return new VolumeSession(this.#dependencies.volumes.of(name), member, this.#dependencies.host)
  }
}
