import type { PeerId } from '../../overlay/env/index.ts'
import { replicasOf, type AnyService, type ApplyContext, type ReplicaEvent } from '../../overlay/replica/index.ts'
import {
  Catalog,
  OBJECT_BYTES_MAX,
  receiptsIn,
  type CatalogCommand,
  type CatalogReply,
  type ObjectName,
} from '../../xfs/protocol/index.ts'
import type { NodeHost, Simulation } from '../engine/index.ts'
import { faultOf } from './catalog-fault.ts'
import { cheapCipher } from './cheap-cipher.ts'
import { FileMachine, type FileDaemon, type NodeServices } from './file-machine.ts'
import type { GroupDirectory } from '../groups/index.ts'
import { digestOf } from './object-disk.ts'

/** The whole catalog is validated after one command in this many. */
const CHECK_EVERY = 16
/** The number of catalog replicas. */
const CATALOG_REPLICAS_COUNT = 3

interface FilesGridOptions {
  readonly key?: Uint8Array | undefined
  /** Mounts discovery and replica groups, if the daemons share them with another plugin. */
  readonly mountServices?: (node: NodeHost, onGroupEvent: (event: ReplicaEvent) => void) => NodeServices
}

/** A grid of machines that share files, with the invariants that must always hold. */
export class FilesGrid {
  readonly machines = new Map<PeerId, FileMachine>()
  /** Intact replicas that the catalog dropped as surplus, or moved to another store. */
  readonly counts = { dropped: 0, moved: 0 }
  readonly #simulation: Simulation
  readonly #key: Uint8Array | undefined
  readonly #directory: GroupDirectory = new Map()
  readonly #leaders = new Map<string, PeerId>()
  /** The command at each log index, as seen by the first replica to apply it. */
  readonly #log = new Map<number, string>()
  readonly #catalogs = new Map<PeerId, { readonly catalog: Catalog; index: number }>()
  readonly #pins = new PinWatch()
  #broken: string | undefined

  constructor(simulation: Simulation, nodesCount: number, { key, mountServices }: FilesGridOptions = {}) {
    this.#simulation = simulation
    this.#key = key
    const ids = Array.from({ length: nodesCount }, () => simulation.drawId())
    for (const id of ids) {
      const machine = new FileMachine({
        key,
        directory: this.#directory,
        ids: () => ids,
        onGroupEvent: (at, event) => this.#observeGroup(at, event),
        onRemove: (at, name) => this.#requireUnwanted(at, name),
        observeService: (at, service) => this.#observed(at, service),
      })
      this.machines.set(id, machine)
      const onGroupEvent = (event: ReplicaEvent): void => this.#observeGroup(id, event)
      simulation.addNode({ id, mount: (node) => machine.mount(node, mountServices?.(node, onGroupEvent)) })
    }
    simulation.invariant('files', () => this.#broken, { everyMs: 100 })
  }

  get ids(): readonly PeerId[] {
    return [...this.machines.keys()]
  }

  /** Records a violated invariant, which ends the run at the next check. */
  reportViolation(invariant: string, reason: string): void {
    this.#broken ??= `${invariant}: ${reason}`
  }

  /** The daemons that are up. */
  get daemons(): readonly FileDaemon[] {
    return this.ids.filter((id) => this.#simulation.isUp(id)).map((id) => this.machines.get(id)!.daemon!)
  }

  /** The catalog of the replica that has applied the most entries, even if it is down. */
  get catalog(): Catalog | undefined {
    const [newest] = [...this.#catalogs.values()].sort((one, other) => other.index - one.index)
    return newest?.catalog
  }

  /** Reports whether a machine has ever been a catalog replica. */
  hasKept(id: PeerId): boolean {
    return this.#catalogs.has(id)
  }

  /** Simulates a power cut. Only some of the pending writes reach the disk. */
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

  /** Reports whether a write quorum of disks has acknowledged every chunk of `bytes`. */
  reachedQuorum(bytes: Uint8Array): boolean {
    const { id: volume, quorumCount } = this.catalog!.volume!
    const key = this.#key
    return chunksOf(bytes).every((chunk) => {
      const hash = digestOf(key ? cheapCipher.encrypt(key, chunk) : chunk)
      return this.#countOf({ volume, hash }) >= quorumCount
    })
  }

  /** Reports whether a store received any chunk of `bytes` as plaintext although the volume is encrypted. */
  leakedPlaintext(bytes: Uint8Array): boolean {
    if (!this.#key) return false
    const { id: volume } = this.catalog!.volume!
    return chunksOf(bytes).some((chunk) => this.#countOf({ volume, hash: digestOf(chunk) }) > 0)
  }

  /** Counts the disks that have ever acknowledged an object. */
  #countOf(name: ObjectName): number {
    return [...this.machines.values()].filter(({ disk }) => disk.hasAcknowledged(name)).length
  }

  #catalogReplicas(): readonly PeerId[] {
    const group = this.daemons.flatMap(({ volumes }) => volumes.localReplicas()).find(({ role }) => role === 'leader')
    return replicasOf(group?.configuration)
  }

  /** Reports whether a machine has a replica of the catalog or of an object. */
  hasReplica(id: PeerId): boolean {
    const catalog = this.catalog!
    for (const { extent } of catalog.maps.extentsFrom(''))
      if (extent.stores.some((store) => catalog.peerOf(store) === id)) return true
    return this.#catalogReplicas().includes(id)
  }

  /** Describes a catalog or object with too few intact replicas, if any. Replicas on draining machines do not count. */
  get underReplicated(): string | undefined {
    const { catalog } = this
    if (!catalog?.volume) return 'there is no volume'
    const replicas = this.#catalogReplicas()
    const liveCount = replicas.filter((peer) => this.#simulation.isUp(peer)).length
    if (liveCount !== Math.min(CATALOG_REPLICAS_COUNT, this.machines.size) || liveCount !== replicas.length)
      return `the catalog has ${liveCount} live replicas`
    const { id: volume, copiesCount } = catalog.volume
    const thinned = catalog.maps.listThinned()
    for (const { place, extent } of catalog.maps.extentsFrom('')) {
      const stores = extent.stores
        .map((store) => catalog.peerOf(store))
        .filter((id) => !this.machines.get(id)!.isLeaving)
      const name = { volume, hash: extent.hash }
      const sound = stores.filter((id) => this.#simulation.isUp(id) && this.machines.get(id)!.disk.hasIntact(name))
      // Trash of which a store has given up its copy must keep all the others.
      const wantedCount = thinned.has(place.map) ? Math.min(copiesCount, extent.stores.length || 1) : copiesCount
      if (sound.length < wantedCount) return `object ${extent.hash.slice(0, 8)} has ${sound.length} copies`
    }
    return undefined
  }

  /** Describes an unpinned object with more replicas than the volume's policy asks for, if any. */
  get surplus(): string | undefined {
    const catalog = this.catalog!
    for (const { place, extent } of catalog.maps.extentsFrom(''))
      if (extent.stores.length > catalog.volume!.copiesCount && !catalog.isPinned(place.map))
        return `object ${extent.hash.slice(0, 8)} has ${extent.stores.length} copies`
    return undefined
  }

  /** Describes a replica whose state differs from another's at the same log index, if any. */
  get disagreement(): string | undefined {
    const states = new Map<number, string>()
    for (const [id, { catalog, index }] of this.#catalogs) {
      const state = JSON.stringify([...catalog.snapshot()])
      const known = states.get(index) ?? state
      if (known !== state) return `the catalog of ${id} differs at index ${index}`
      states.set(index, known)
    }
    return undefined
  }

  /** Describes a stored object that the catalog does not list for its store, if any. */
  get orphan(): string | undefined {
    for (const id of this.ids)
      if (this.#simulation.isUp(id))
        for (const name of this.machines.get(id)!.disk.names)
          if (!this.#isWanted(id, name)) return `${id} stores the unreferenced object ${name.hash.slice(0, 8)}`
    return undefined
  }

  #observed(at: PeerId, service: AnyService): AnyService {
    const seen = { catalog: service as Catalog, index: 0 }
    this.#catalogs.set(at, seen)
    /** The index of the last command applied, or undefined after a snapshot was restored. */
    let before: number | undefined
    return {
      command: service.command,
      query: service.query,
      rewrite: (command, peer, id) => service.rewrite?.(command, peer, id),
      apply: (command, context: ApplyContext) => {
        // Check only the first replica to apply a command, because the disks may have changed when the others do.
        const isNew = !this.#log.has(context.index)
        // An index that this replica skipped, such as a leader's no-op, must not be a command on any other replica.
        for (let index = (before ?? Infinity) + 1; index < context.index; index++) this.#observeEntry(at, index, 'none')
        this.#observeEntry(at, context.index, `${context.peer} ${JSON.stringify(command)}`)
        before = seen.index = context.index
        try {
          const reply = service.apply(command, context)
          if (isNew) this.#requireCopyLeft(seen.catalog, command)
          if (isNew) this.#requireUncollected(seen.catalog, command)
          const fault = this.#pins.observe(seen.catalog, { command, reply }, context)
          if (fault !== undefined) this.reportViolation('pinned files are protected', fault)
          return reply
        } finally {
          this.#requireWithinQuota(seen.catalog, context.atMs)
          if (context.index % CHECK_EVERY === 0) this.#requireSound(seen.catalog)
        }
      },
      read: (query, peer) => service.read(query, peer),
      readStale: (request, peer) => seen.catalog.readStale(request, peer),
      blank: () => service.blank!(),
      snapshot: () => service.snapshot(),
      restore: () => {
        before = undefined
        return service.restore()
      },
    }
  }

  #observeGroup(at: PeerId, event: ReplicaEvent): void {
    if (event.type !== 'leading') return
    const place = `${event.group} in term ${event.term}`
    const other = this.#leaders.get(place) ?? at
    this.#leaders.set(place, at)
    if (other !== at) this.reportViolation('a term has one leader', `${other} and ${at} lead ${place}`)
  }

  #observeEntry(at: PeerId, index: number, said: string): void {
    const known = this.#log.get(index) ?? said
    this.#log.set(index, known)
    if (known !== said)
      this.reportViolation('all replicas apply the same log', `${at} has a different command at index ${index}`)
  }

  /** Checks that a command which removes an intact replica leaves another one. */
  #requireCopyLeft(catalog: Catalog, command: CatalogCommand): void {
    if (command.type !== 'drop-copy' && command.type !== 'add-copy') return
    const { hash, stores } = catalog.maps.block(command.map, command.block)[command.at]!
    const isSound = (id: PeerId): boolean => this.machines.get(id)!.disk.hasIntact({ volume: catalog.volume!.id, hash })
    const left = stores.map((store) => catalog.peerOf(store))
    const gone = command.type === 'drop-copy' ? command.store : command.lost
    if (gone === undefined || left.includes(gone) || !isSound(gone)) return
    this.counts[command.type === 'drop-copy' ? 'dropped' : 'moved']++
    if (!left.some(isSound))
      this.reportViolation(
        'the last intact replica is never dropped',
        `${gone} had the last one of ${hash.slice(0, 8)}`,
      )
  }

  /** Checks that an accepted command names no copy that its store has garbage-collected in the meantime. */
  #requireUncollected(catalog: Catalog, command: CatalogCommand): void {
    const copies = receiptsIn(command).flatMap((one) =>
      'copy' in one
        ? [one.copy]
        : one.extents.flatMap(({ hash, stores }) => stores.map((at) => ({ hash, store: one.stores[at]! }))),
    )
    for (const { store, hash } of copies)
      if (this.machines.get(store)?.disk.hasCollected({ volume: catalog.volume!.id, hash }))
        this.reportViolation('collected objects are never registered', `${store} had deleted ${hash.slice(0, 8)}`)
  }

  #requireWithinQuota(catalog: Catalog, atMs: number): void {
    if (!catalog.volume) return
    const { usedBytes, quotaBytes = Infinity } = catalog.volume
    if (usedBytes > quotaBytes)
      this.reportViolation('the quota is never exceeded', `${usedBytes} of ${quotaBytes} bytes are used`)
    let allocatedBytes = usedBytes
    for (const [, { bytes, untilMs }] of catalog.rows.reservations.entriesFrom(''))
      if (untilMs > atMs) allocatedBytes += bytes
    if (allocatedBytes > quotaBytes)
      this.reportViolation(
        'reservations fit within the quota',
        `${allocatedBytes} of ${quotaBytes} bytes are used or reserved`,
      )
  }

  #requireSound(catalog: Catalog): void {
    const fault = catalog.volume && faultOf(catalog)
    if (fault !== undefined) this.reportViolation('the directory tree is well formed', fault)
  }

  #requireUnwanted(at: PeerId, name: ObjectName): void {
    if (this.#isWanted(at, name))
      this.reportViolation(
        'referenced objects are never collected',
        `${at} removed ${name.hash}, which a file still uses`,
      )
  }

  #isWanted(at: PeerId, { hash }: ObjectName): boolean {
    const { catalog } = this
    if (!catalog) return false
    for (const { extent } of catalog.maps.extentsFrom(''))
      if (extent.hash === hash && extent.stores.some((store) => catalog.peerOf(store) === at)) return true
    return false
  }
}

function chunksOf(bytes: Uint8Array): Uint8Array[] {
  const count = Math.ceil(bytes.length / OBJECT_BYTES_MAX)
  return Array.from({ length: count }, (_, at) => bytes.subarray(at * OBJECT_BYTES_MAX, (at + 1) * OBJECT_BYTES_MAX))
}

/** Tracks granted pins independently of the catalog, and checks that pinned files keep their content and replicas. */
class PinWatch {
  #pins: { readonly inode: number; readonly version: number; readonly untilMs: number }[] = []
  #index = 0

  /** Checks a command the first time that any replica applies it. Describes a violated pin, if any. */
  observe(
    { rows }: Catalog,
    { command, reply }: { readonly command: CatalogCommand; readonly reply: CatalogReply },
    { index, atMs }: ApplyContext,
  ): string | undefined {
    if (index <= this.#index) return undefined
    this.#index = index
    if (command.type === 'pin' && reply.type === 'entry')
      this.#pins.push({ ...reply.entry, untilMs: atMs + command.forMs })
    this.#pins = this.#pins.filter(({ untilMs }) => untilMs > atMs)
    if (command.type === 'drop-copy' && reply.type === 'done') {
      const thinned = this.#pins.find(({ inode }) => rows.inodes.get(String(inode))?.map === command.map)
      if (thinned) return `file ${thinned.inode} lost a copy ${thinned.untilMs - atMs} ms before its pin expired`
    }
    const broken = this.#pins.find(({ inode, version }) => rows.inodes.get(String(inode))?.version !== version)
    return broken && `${command.type} changed file ${broken.inode} ${broken.untilMs - atMs} ms before its pin expired`
  }
}
