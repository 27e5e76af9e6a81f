import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../overlay/contract/index.ts'
import { lockFile, RENEW_MS, VolumeSession, type Member, type Volumes } from '../protocol/index.ts'
import type { HeldLock, LockedFile, LockParams, LockRequest, WantedRange } from './lock-schemas.ts'

export interface LockingDependencies {
  readonly host: Pick<Host, 'runtime'>
  readonly volumes: Volumes
}

/** Provides locks to API clients. Clients renew their own leases, so the daemon keeps no state for them. */
export class Locking {
  readonly #dependencies: LockingDependencies

  constructor(dependencies: LockingDependencies) {
    this.#dependencies = dependencies
  }

  async lock(
    name: string,
    { path, handle: given, from = 0, until, isExclusive = true, waitMs = 0 }: LockRequest,
    { member, signal }: { readonly member: Member; readonly signal: AbortSignal },
  ): Promise<LockedFile> {
    const { runtime } = this.#dependencies.host
    const handle = given ?? runtime.rng.below(2 ** 32)
    const host = { runtime, sleep: (delayMs: number) => sleep(delayMs) }
    const range = { from, ...(until !== undefined && { until }) }
    const wanted = { place: { path }, handle, isMore: given !== undefined, ...range }
    const options = { isExclusive, waitMs, signal }
    const { inode, version } = await lockFile({ host, volume: this.#use(name, member) }, wanted, options)
    return { inode, handle, version, renewMs: RENEW_MS }
  }

  async renew({ volume, ...holder }: LockParams, member: Member): Promise<void> {
    await this.#use(volume, member).execute('done', { type: 'renew-locks', ...holder })
  }

  async unlock({ volume, ...holder }: LockParams, { from = 0, until }: WantedRange, member: Member): Promise<void> {
    const range = { from, ...(until !== undefined && { until }) }
    await this.#use(volume, member).execute('done', { type: 'unlock', ...holder, ...range })
  }

  async list(name: string, path: string, member: Member): Promise<readonly HeldLock[]> {
    return (await this.#use(name, member).query('locks', { type: 'locks', place: { path } })).locks
  }

  #use(name: string, member: Member): VolumeSession {
    const { volumes, host } = this.#dependencies
    return new VolumeSession(volumes.of(name), member, host)
  }
}
