import { hash } from 'node:crypto'
import type { Rng } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import type { ObjectName, ObjectStore, StoreUsage, VolumeId } from '../../xfs/protocol/index.ts'

interface Written {
  readonly name: ObjectName
  readonly bytes: Uint8Array
  readonly putMs: number
  /** Whether the bytes match the hash in the name. */
  readonly isSound: boolean
}

/** The machine services that a simulated store depends on. */
export interface DiskMachine {
  readonly rng: Rng
  /** Returns the machine's wall clock, which may be wrong. */
  readonly wallMs: () => number
  readonly after: (delayMs: number, run: () => void) => void
  readonly onDamaged: (name: ObjectName) => void
  /** Called when the store garbage-collects an object. */
  readonly onRemove: (name: ObjectName) => void
}

const SYNC_MS = { min: 1, span: 8 } as const

/**
 * An in-memory disk whose object store has the semantics of `FileStore`. It survives restarts. After a crash an
 * unsynced object may be intact, torn or missing. A lying disk acknowledges syncs that it has not performed.
 */
export class ObjectDisk {
  isLying = false
  isFull = false
  capacityBytes = Infinity
  readonly #written = new Map<string, Written>()
  /** Objects that a crash may damage, because their sync is pending or was faked. */
  readonly #unsynced = new Map<string, Written>()
  /** Every object that was ever acknowledged. */
  readonly #acknowledged = new Set<string>()
  /** The objects that were garbage-collected and have not been put since. */
  readonly #collected = new Set<string>()
  #incarnation = 0

  hasCollected(name: ObjectName): boolean {
    return this.#collected.has(keyOf(name))
  }

  hasAcknowledged({ volume, hash: digest }: ObjectName): boolean {
    return this.#acknowledged.has(`${volume}/${digest}`)
  }

  /** Reports whether an object is present and intact. */
  hasIntact(name: ObjectName): boolean {
    return this.#written.get(keyOf(name))?.isSound === true
  }

  get freeBytes(): number {
    if (this.isFull) return 0
    if (this.capacityBytes === Infinity) return Number.MAX_SAFE_INTEGER / 2 ** 20
    return Math.max(0, this.capacityBytes - this.usedBytes)
  }

  get usedBytes(): number {
    const objects = [...new Map([...this.#written, ...this.#unsynced]).values()]
    return objects.reduce((sum, { bytes }) => sum + bytes.length, 0)
  }

  get names(): readonly ObjectName[] {
    return [...this.#written.values()].map(({ name }) => name)
  }

  crash(rng: Rng): void {
    this.#incarnation++
    for (const [key, written] of this.#unsynced) {
      const fate = rng.below(3)
      if (fate === 0) this.#written.delete(key)
      else this.#written.set(key, fate === 1 ? written : torn(written, rng))
    }
    this.#unsynced.clear()
  }

  /** Flips one bit in about one of every `every` objects. */
  rot(rng: Rng, every = 4): void {
    for (const [key, written] of this.#written)
      if (rng.below(every) === 0) this.#written.set(key, changed(written, rng))
  }

  /** Replaces the disk with an empty one. */
  replace(): void {
    this.#incarnation++
    this.#written.clear()
    this.#unsynced.clear()
  }

  /** Opens the store for one incarnation of the machine. */
  open(machine: DiskMachine): ObjectStore & { scrub(): void } {
    const incarnation = ++this.#incarnation
    const written = this.#written
    const synced = (): Promise<void> =>
      new Promise((resolve) =>
        machine.after(SYNC_MS.min + SYNC_MS.span * machine.rng.real(), () => {
          if (this.#incarnation === incarnation) resolve()
        }),
      )
    const examine = (name: ObjectName): Uint8Array => {
      const found = written.get(keyOf(name))
      if (found === undefined) throw new RoostError('OBJECT_NOT_FOUND', `object ${name.hash} not found`)
      if (found.isSound) return found.bytes
      written.delete(keyOf(name))
      machine.onDamaged(name)
      throw new RoostError('OBJECT_CORRUPT', `the object ${name.hash} was damaged on the disk`)
    }
    const put = async (name: ObjectName, bytes: Uint8Array): Promise<void> => {
      if (digestOf(bytes) !== name.hash)
        throw new RoostError('OBJECT_CORRUPT', "the bytes do not match the object's hash")
      if (bytes.length > this.freeBytes && !this.hasIntact(name))
        throw new RoostError('STORE_FULL', 'this store is full')
      const key = keyOf(name)
      const fresh = { name, bytes: bytes.slice(), putMs: machine.wallMs(), isSound: true }
      if (!this.hasIntact(name)) this.#unsynced.set(key, fresh)
      await synced()
      written.set(key, fresh)
      this.#collected.delete(key)
      if (!this.isLying) this.#unsynced.delete(key)
      this.#acknowledged.add(key)
    }
    const freeBytes = (): number => this.freeBytes
    const usedBytes = (): number => this.usedBytes
    return {
      put,
      get: async (name, { isUnchecked } = {}) => (isUnchecked && written.get(keyOf(name))?.bytes) || examine(name),
      has: async (name) => written.has(keyOf(name)),
      delete: async (name) => void written.delete(keyOf(name)),
      deleteOlder: async (name, { beforeMs }) => {
        const found = written.get(keyOf(name))
        if (found !== undefined && found.putMs >= beforeMs) return false
        if (!written.delete(keyOf(name))) return true
        this.#collected.add(keyOf(name))
        machine.onRemove(name)
        return true
      },
      volumes: async () => volumesOf(written.values()),
      async *names(volume) {
        for (const { name } of [...written.values()]) if (name.volume === volume) yield name
      },
      get usage(): StoreUsage {
        return { usedBytes: usedBytes(), freeBytes: freeBytes(), objectsCount: written.size }
      },
      close: async () => undefined,
      scrub: () => {
        for (const { name } of [...written.values()])
          try {
            examine(name)
          } catch {
            // `examine` has already reported the damage.
          }
      },
    }
  }
}

export function digestOf(bytes: Uint8Array): string {
  return hash('sha256', bytes, 'hex')
}

function keyOf({ volume, hash: digest }: ObjectName): string {
  return `${volume}/${digest}`
}

function volumesOf(written: Iterable<Written>): readonly VolumeId[] {
  return [...new Set([...written].map(({ name }) => name.volume))]
}

function torn({ bytes, ...written }: Written, rng: Rng): Written {
  return { ...written, bytes: bytes.slice(0, rng.below(bytes.length)), isSound: false }
}

function changed({ bytes, ...written }: Written, rng: Rng): Written {
  const others = bytes.slice()
  others[rng.below(bytes.length)]! ^= 1 << rng.below(8)
  return { ...written, bytes: others, isSound: false }
}
