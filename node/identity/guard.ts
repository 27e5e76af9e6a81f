import { hash } from 'node:crypto'
import { statSync } from 'node:fs'
import { hostname, networkInterfaces } from 'node:os'
import {
  Instance,
  InstanceRegistry,
  parsePresented,
  RoostError,
  type Contact,
  type Log,
  type Plain,
  type Runtime,
} from '../../overlay/index.ts'
import { cloneError, readMarker, writeMarker, type Marker } from '../data/index.ts'
import type { Key } from '../keys/index.ts'
import type { Admission, Network, NetworkOptions } from '../net/index.ts'
import type { DoctorReply } from '../api/index.ts'
import type { Vo } from '../vo/index.ts'

/** The shortest time between two reactions to a clone, whose claim any peer could replay. */
const REACT_MS = 5_000

interface GuardParts {
  readonly dataDir: string
  readonly userDir: string
  readonly name: string
  readonly nodeKey: Key
  readonly runtime: Runtime
  readonly log: Log
}

/** Keeps a second daemon with this node's key out of the grid. The one that was running first continues. */
export class IdentityGuard {
  /** Called when a clone of this node has been refused. It may have spread its own addresses before that. */
  onClone: () => void = () => {}
  readonly #parts: GuardParts
  readonly #instance: Instance
  readonly #evicted = Promise.withResolvers<void>()
  #network: Network | undefined
  #registry: InstanceRegistry | undefined
  #eviction: RoostError | undefined
  #lastClone: Marker<'clone.json'> | undefined

  constructor(parts: GuardParts) {
    this.#parts = parts
    this.#instance = new Instance(parts.runtime, `${parts.name} (${hostname()}:${parts.dataDir})`)
  }

  /** Resolves when this daemon has turned out to be a clone. It has then closed its connections, and must stop. */
  get evicted(): Promise<void> {
    return this.#evicted.promise
  }

  requireOriginal(): void {
    if (this.#eviction) throw this.#eviction
  }

  /**
   * Looks for a running original if the directory may be a copy, and throws `IDENTITY_IN_USE` if there is one. Call it
   * before listening or starting plugins. An ordinary restart skips it.
   */
  async checkBeforeStart(vo: Vo, contacts: readonly Contact[], proxy: NetworkOptions['proxy']): Promise<void> {
    const { dataDir } = this.#parts
    const last = readMarker(dataDir, 'instance.json')
    const restored = readMarker(dataDir, 'restored.json')
    if ((!restored || restored.stale) && (!last || last.place === placeOf(dataDir))) return
    const { findOriginal } = await import('./find-original.ts')
    const where = await findOriginal({
      ...this.#parts,
      vo,
      contacts,
      proxy,
      last,
      description: this.#instance.claim.where,
    })
    if (where !== undefined) await this.#evict(where)
    this.requireOriginal()
  }

  /** Adds this run's claim to the credentials, and refuses the clones of connected peers. */
  around(inner: Admission): Admission {
    return {
      ...inner,
      present: () => {
        const presented = this.#eviction ? undefined : (inner.present() as Record<string, Plain> | undefined)
        return presented && { ...presented, instance: this.#instance.claim }
      },
      check: async (peer, presented, pull) => {
        const admitted = await inner.check(peer, presented, pull)
        const { instance } = parsePresented(presented)
        const objection = await this.#registry?.check(peer, instance)
        if (objection)
          throw new RoostError('IDENTITY_IN_USE', 'another daemon is running with the same identity', {
            data: { objection },
          })
        return { ...admitted, run: instance.run, onAdmitted: () => this.#registry?.connected(peer, instance) }
      },
      onFailed: (error) => {
        inner.onFailed?.(error)
        const where = this.#instance.originalIn(error.data?.['objection'])
        if (where !== undefined && !this.#eviction) void this.#evict(where)
      },
    }
  }

  /** Starts objecting to clones, and records where this run is, so that a copy of the directory can look for it. */
  attach(
    network: Network,
    { grid, user, hasJoined }: { grid: string; user: string; hasJoined: boolean },
  ): Promise<void> {
    const { dataDir, name, log } = this.#parts
    this.#network = network
    const registry = (this.#registry = new InstanceRegistry(network, this.#instance, ({ where }) => {
      if (Math.abs(Date.now() - (this.#lastClone?.atMs ?? 0)) < REACT_MS) return
      this.#lastClone = { atMs: Date.now(), where }
      log.warn({ where }, 'a clone of this node tried to connect to the grid and was refused')
      this.onClone()
    }))
    network.onDisconnected((peer) => registry.lost(peer))
    let last = readMarker(dataDir, 'instance.json')
    const joinedAs = last?.grid === grid && !hasJoined ? last.user : user
    const record = async (addresses: readonly string[]): Promise<void> => {
      const current = { name, place: placeOf(dataDir), addresses, grid, user: joinedAs }
      if (JSON.stringify(current) !== JSON.stringify(last))
        await writeMarker(dataDir, 'instance.json', (last = current))
    }
    const onError = (error: unknown): void => log.warn({ error }, "failed to record this node's addresses")
    network.onAddresses((addresses) => void record(addresses).catch(onError))
    return record(network.addresses()).catch(onError)
  }

  async checks(vo: Vo): Promise<DoctorReply['checks']> {
    return (await import('./checks.ts')).checkIdentity({ ...this.#parts, vo, lastClone: this.#lastClone })
  }

  async #evict(where: string): Promise<void> {
    const { dataDir, log } = this.#parts
    const clone = { atMs: Date.now(), where }
    this.#eviction = cloneError(clone)
    // Disconnect first, so that the shutdown cannot announce the original's departure.
    for (const peer of this.#network?.connected() ?? []) this.#network?.disconnect(peer, 'this node is a clone')
    // Without the marker, a service manager would start this stale copy again while the original reboots.
    await writeMarker(dataDir, 'clone.json', clone).catch((error: unknown) =>
      log.error({ error }, 'failed to mark this node as a clone'),
    )
    this.#evicted.resolve()
  }
}

/** Hashes what tells a copy from its source. A difference is only a reason to look for the original. */
function placeOf(dataDir: string): string {
  return hash('sha256', JSON.stringify([hostname(), dataDir, statSync(dataDir).ino, hardwareAddresses()]))
}

function hardwareAddresses(): string[] {
  try {
    return [
      ...new Set(Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.map(({ mac }) => mac))),
    ].sort()
  } catch {
    // Some sandboxes forbid listing the interfaces.
    return []
  }
}
