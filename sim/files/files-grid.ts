import type { PeerId } from '../../overlay/env/index.ts'
import type { AnyService, ApplyContext, ReplicaEvent } from '../../overlay/replica/index.ts'
import { Catalog, OBJECT_BYTES_MAX, type CatalogCommand, type ObjectName } from '../../xfs/protocol/index.ts'
import type { Simulation } from '../engine/index.ts'
import { faultOf } from './catalog-fault.ts'
import { cheapCipher } from './cheap-cipher.ts'
import { FileMachine, type FileDaemon } from './file-machine.ts'
import type { GroupDirectory } from '../groups/index.ts'
import { PinWatch } from './pin-watch.ts'
import { digestOf } from './object-disk.ts'

/** A catalog is looked at as a whole after one command in so many. */
const LOOK_EVERY = 16
/** Of a catalog. */
const CATALOG_REPLICAS_COUNT = 3

/** Machines that share files, and what must hold of them at any moment. */
export class FilesGrid {
  readonly machines = new Map<PeerId, FileMachine>()
  /** Copies that the catalog has given up as too many, or for one elsewhere while they were sound. */
  readonly counts = { dropped: 0, moved: 0 }
  readonly #simulation: Simulation
  readonly #key: Uint8Array | undefined
  readonly #directory: GroupDirectory = new Map()
  readonly #leaders = new Map<string, PeerId>()
  /** What stands at each place of the log, as the first replica to come there had it. */
  readonly #log = new Map<number, string>()
  readonly #catalogs = new Map<PeerId, { readonly catalog: Catalog; index: number }>()
  readonly #pins = new PinWatch()
  #broken: string | undefined

  constructor(simulation: Simulation, nodesCount: number, { key }: { readonly key?: Uint8Array | undefined } = {}) {
    this.#simulation = simulation
    this.#key = key
    const ids = Array.from({ length: nodesCount }, () => simulation.drawId())
    for (const id of ids) {
      const machine = new FileMachine({
        key,
        directory: this.#directory,
        ids: () => ids,
        onGroupEvent: (at, event) => this.#hearGroup(at, event),
        onRemove: (at, name) => this.#requireUnwanted(at, name),
        hearService: (at, service) => this.#heard(at, service),
      })
      this.machines.set(id, machine)
      simulation.addNode({ id, mount: (node) => machine.mount(node) })
    }
    simulation.invariant('files', () => this.#broken, { everyMs: 100 })
  }

  get ids(): readonly PeerId[] {
    return [...this.machines.keys()]
  }

  /** Something that must hold does not: the run ends with the next event. */
  blame(promise: string, reason: string): void {
    this.#broken ??= `${promise}: ${reason}`
  }

  /** Those that run, with what runs on them. */
  get daemons(): readonly FileDaemon[] {
    return this.ids.filter((id) => this.#simulation.isUp(id)).map((id) => this.machines.get(id)!.daemon!)
  }

  /** The catalog as the replica has it that has come furthest, be it up or not. */
  get catalog(): Catalog | undefined {
    const [newest] = [...this.#catalogs.values()].sort((one, other) => other.index - one.index)
    return newest?.catalog
  }

  /** Whether a machine has ever had a replica of the catalog. */
  hasKept(id: PeerId): boolean {
    return this.#catalogs.has(id)
  }

  /** The power fails: of what waited for a disk a part has reached it. */
  crash(id: PeerId): void {
    if (!this.#simulation.isUp(id)) return
    const { rng } = this.#simulation
    const machine = this.machines.get(id)!
    for (const disk of machine.groupDisks.values()) disk.crash(rng.below(disk.queuedCount + 1))
    machine.disk.crash(rng)
    this.#simulation.crash(id)
  }

  restart(id: PeerId): void {
    if (!this.#simulation.isUp(id)) this.#simulation.restart(id)
  }

  /** Whether enough disks had said that they have what was written, when that was acknowledged. */
  wereTold(bytes: Uint8Array): boolean {
    const { id: volume, quorumCount } = this.catalog!.volume!
    const key = this.#key
    return piecesOf(bytes).every((piece) => {
      const hash = digestOf(key ? cheapCipher.encrypt(key, piece) : piece)
      return this.#countOf({ volume, hash }) >= quorumCount
    })
  }

  /** Whether a store was given any of it as it is, though the volume is encrypted. */
  isBare(bytes: Uint8Array): boolean {
    if (!this.#key) return false
    const { id: volume } = this.catalog!.volume!
    return piecesOf(bytes).some((piece) => this.#countOf({ volume, hash: digestOf(piece) }) > 0)
  }

  /** Disks that have ever had an object. */
  #countOf(name: ObjectName): number {
    return [...this.machines.values()].filter(({ disk }) => disk.hasTold(name)).length
  }

  /** What has too few copies where the catalog says that they are, in words. Those on machines that leave do not count. */
  get lacking(): string | undefined {
    const { catalog } = this
    if (!catalog?.volume) return 'there is no volume'
    const group = this.daemons.flatMap(({ groups }) => groups.list()).find(({ role }) => role === 'leader')
    const voters = group?.configuration.voters.filter(({ peer }) => this.#simulation.isUp(peer)) ?? []
    if (voters.length !== CATALOG_REPLICAS_COUNT || group?.configuration.voters.length !== CATALOG_REPLICAS_COUNT)
      return `${voters.length} nodes keep the catalog`
    const { id: volume, copiesCount } = catalog.volume
    for (const { extent } of catalog.maps.extentsFrom('')) {
      const stores = extent.stores
        .map((store) => catalog.peerOf(store))
        .filter((id) => !this.machines.get(id)!.isLeaving)
      const name = { volume, hash: extent.hash }
      const sound = stores.filter((id) => this.#simulation.isUp(id) && this.machines.get(id)!.disk.hasSound(name))
      if (sound.length < copiesCount) return `object ${extent.hash.slice(0, 8)} has ${sound.length} copies`
    }
    return undefined
  }

  /** What has more copies than the volume wants, and no pin, in words. */
  get surplus(): string | undefined {
    const catalog = this.catalog!
    for (const { place, extent } of catalog.maps.extentsFrom(''))
      if (extent.stores.length > catalog.volume!.copiesCount && !catalog.isPinned(place.map))
        return `object ${extent.hash.slice(0, 8)} has ${extent.stores.length} copies`
    return undefined
  }

  /** Two replicas that have come equally far and have other states, in words. */
  get disagreement(): string | undefined {
    const states = new Map<number, string>()
    for (const [id, { catalog, index }] of this.#catalogs) {
      const state = JSON.stringify([...catalog.snapshot()])
      const known = states.get(index) ?? state
      if (known !== state) return `${id} has another catalog at ${index}`
      states.set(index, known)
    }
    return undefined
  }

  /** An object that no file has where it is, in words. */
  get orphan(): string | undefined {
    for (const id of this.ids)
      if (this.#simulation.isUp(id))
        for (const name of this.machines.get(id)!.disk.names)
          if (!this.#isWanted(id, name)) return `${id} keeps ${name.hash.slice(0, 8)}, which no file has there`
    return undefined
  }

  #heard(at: PeerId, service: AnyService): AnyService {
    const seen = { catalog: service as Catalog, index: 0 }
    this.#catalogs.set(at, seen)
    /** Where its last command stands; unknown after a snapshot. */
    let before: number | undefined
    return {
      command: service.command,
      query: service.query,
      apply: (command, context: ApplyContext) => {
        // Replicas that come to it later would hold it against other disks.
        const isNew = !this.#log.has(context.index)
        // What a catalog does not hear of, as a leader's first entry, is no command at any other replica either.
        for (let index = (before ?? Infinity) + 1; index < context.index; index++) this.#hearEntry(at, index, 'none')
        this.#hearEntry(at, context.index, `${context.peer} ${JSON.stringify(command)}`)
        before = seen.index = context.index
        try {
          const reply = service.apply(command, context)
          if (isNew) this.#requireCopyLeft(seen.catalog, command)
          const fault = this.#pins.hear(seen.catalog, { command, reply }, context)
          if (fault !== undefined) this.blame('a pin holds', fault)
          return reply
        } finally {
          this.#requireRoom(seen.catalog, context.atMs)
          if (context.index % LOOK_EVERY === 0) this.#requireSound(seen.catalog)
        }
      },
      read: (query, peer) => service.read(query, peer),
      snapshot: () => service.snapshot(),
      restore: () => {
        before = undefined
        return service.restore()
      },
    }
  }

  #hearGroup(at: PeerId, event: ReplicaEvent): void {
    if (event.type !== 'leading') return
    const place = `${event.group} in term ${event.term}`
    const other = this.#leaders.get(place) ?? at
    this.#leaders.set(place, at)
    if (other !== at) this.blame('a term has one leader', `${other} and ${at} lead ${place}`)
  }

  #hearEntry(at: PeerId, index: number, said: string): void {
    const known = this.#log.get(index) ?? said
    this.#log.set(index, known)
    if (known !== said) this.blame('all replicas have one log', `${at} has another command at ${index}`)
  }

  /** After a command by which a store may have an object no longer. */
  #requireCopyLeft(catalog: Catalog, command: CatalogCommand): void {
    if (command.type !== 'drop-copy' && command.type !== 'add-copy') return
    const { hash, stores } = catalog.maps.block(command.map, command.block)[command.at]!
    const isSound = (id: PeerId): boolean => this.machines.get(id)!.disk.hasSound({ volume: catalog.volume!.id, hash })
    const left = stores.map((store) => catalog.peerOf(store))
    const gone = command.type === 'drop-copy' ? command.store : command.lost
    if (gone === undefined || left.includes(gone) || !isSound(gone)) return
    this.counts[command.type === 'drop-copy' ? 'dropped' : 'moved']++
    if (!left.some(isSound)) this.blame('the last sound copy stays', `${gone} had that of ${hash.slice(0, 8)}`)
  }

  #requireRoom(catalog: Catalog, atMs: number): void {
    if (!catalog.volume) return
    const { usedBytes, quotaBytes = Infinity } = catalog.volume
    if (usedBytes > quotaBytes) this.blame('a quota holds', `${usedBytes} bytes are used of ${quotaBytes}`)
    let promisedBytes = usedBytes
    for (const [, { bytes, untilMs }] of catalog.rows.reservations.entriesFrom(''))
      if (untilMs > atMs) promisedBytes += bytes
    if (promisedBytes > quotaBytes)
      this.blame('what is reserved is there', `${promisedBytes} of ${quotaBytes} bytes are promised`)
  }

  #requireSound(catalog: Catalog): void {
    const fault = catalog.volume && faultOf(catalog)
    if (fault !== undefined) this.blame('a tree is a tree', fault)
  }

  #requireUnwanted(at: PeerId, name: ObjectName): void {
    if (this.#isWanted(at, name))
      this.blame('what is wanted stays', `${at} has removed ${name.hash}, which a file has there`)
  }

  #isWanted(at: PeerId, { hash }: ObjectName): boolean {
    const { catalog } = this
    if (!catalog) return false
    for (const { extent } of catalog.maps.extentsFrom(''))
      if (extent.hash === hash && extent.stores.some((store) => catalog.peerOf(store) === at)) return true
    return false
  }
}

function piecesOf(bytes: Uint8Array): Uint8Array[] {
  const count = Math.ceil(bytes.length / OBJECT_BYTES_MAX)
  return Array.from({ length: count }, (_, at) => bytes.subarray(at * OBJECT_BYTES_MAX, (at + 1) * OBJECT_BYTES_MAX))
}
