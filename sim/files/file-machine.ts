import type { Nodes } from '../../overlay/discovery/index.ts'
import { shape, type CallWire, type PeerId, type Plain, type Runtime } from '../../overlay/env/index.ts'
import type { AnyService, Groups, MemoryDisk, ReplicaEvent, Tombstone } from '../../overlay/replica/index.ts'
import type { Quotas } from '../../overlay/quota/index.ts'
import { STATEMENT_CONTEXT, statementToSign } from '../../overlay/vo/index.ts'
import {
  Capabilities,
  CatalogInspector,
  Collector,
  Copies,
  Dissolver,
  DRAINING_ATTRIBUTE,
  FileHandles,
  FileReader,
  FileWriter,
  FREE_SPACE_ATTRIBUTE,
  GridObjects,
  LocalObjects,
  Losses,
  OBJECT_BYTES_MAX,
  OfflineWork,
  Reclaimer,
  Repair,
  RepairLoop,
  STORED_BYTES_MAX,
  Stores,
  USE_ACTION,
  Volumes,
  VolumeSession,
  Witnesses,
  type AskObjects,
  type DataHost,
  type DissolverOptions,
  type FileReaderDependencies,
  type Member,
  type ObjectName,
  type ObjectRequest,
  type Objects,
  type ObjectStore,
} from '../../xfs/protocol/index.ts'
import { DiskTimers, diskWire, type NodeHost } from '../engine/index.ts'
import { MachineGroups, SILENT, type GroupDirectory } from '../groups/index.ts'
import { BranchDisk } from './branch-disk.ts'
import { cheapCipher } from './cheap-cipher.ts'
import { heartbeatWire, Neighbours } from './neighbours.ts'
import { digestOf, ObjectDisk } from './object-disk.ts'

export const VOLUME = 'home'
const VO = 'grid'

/** The state and observers that all simulated file machines share. */
export interface FileMachineRuntime {
  /** The key that all users have, if the volume is encrypted. */
  readonly key: Uint8Array | undefined
  readonly directory: GroupDirectory
  readonly ids: () => readonly PeerId[]
  readonly onGroupEvent: (at: PeerId, event: ReplicaEvent) => void
  readonly onRemove: (at: PeerId, name: ObjectName) => void
  /** Wraps each new replica's state machine, to observe its commands. */
  readonly observeService: (at: PeerId, service: AnyService) => AnyService
  readonly dissolver?: DissolverOptions
  /** Starts a daemon's quota service. Default: no quotas. */
  readonly startQuotas?: (parts: Pick<DataHost, 'runtime' | 'groups' | 'nodes' | 'sleep'>) => Quotas
}

/** The services that all plugins of a daemon share. */
export interface NodeServices {
  readonly nodes: Nodes
  readonly groups: MachineGroups
  readonly timers: DiskTimers
}

/** The file components of one incarnation of a daemon. */
export interface FileDaemon {
  readonly self: PeerId
  readonly volumes: Volumes
  readonly groups: Groups
  readonly reader: FileReader
  /** The dependencies for creating another reader on this machine. */
  readonly parts: FileReaderDependencies
  readonly writer: FileWriter
  readonly handles: FileHandles
  readonly collector: Collector
  readonly reclaimer: Reclaimer
  readonly copies: Copies
  readonly offline: OfflineWork
  readonly objects: Objects
  readonly store: ObjectStore & { scrub(): void }
  readonly member: Member
  readonly volume: VolumeSession
  readonly runtime: Runtime
  sleep(delayMs: number): Promise<void>
}

/**
 * A machine with one user that stores objects and catalogs. It runs the daemon's protocol code, and its disks survive
 * restarts.
 */
export class FileMachine {
  readonly disk = new ObjectDisk()
  readonly branchDisk = new BranchDisk()
  readonly groupDisks = new Map<string, MemoryDisk>()
  readonly tombstones = new Map<string, readonly Tombstone[]>()
  readonly witnesses = new Map<string, readonly PeerId[]>()
  /** Whether the store is being drained. */
  isLeaving = false
  labels: Readonly<Record<string, number>> = {}
  daemon: FileDaemon | undefined
  readonly #runtime: FileMachineRuntime

  constructor(runtime: FileMachineRuntime) {
    this.#runtime = runtime
  }

  /** Builds the daemon's components. Called at every start. */
  mount(node: NodeHost, { nodes, groups, timers }: NodeServices = this.#mountServices(node)): void {
    const { onRemove, observeService, key } = this.#runtime
    const { self, runtime } = node
    const env = node.serve(objectWire, {
      answer: (from, { request, body }) => own.answer(from, request, { body }),
    })
    const host: DataHost = {
      self,
      runtime,
      nodes,
      groups: {
        register: (kind, make, hooks) => groups.register(kind, (name) => observeService(self, make(name)), hooks),
        recovery: groups.recovery,
        stale: groups.stale,
        dissolution: groups.dissolution,
        create: (kind, name, options) => groups.create(kind, name, options),
        client: (kind, name, reply, options) => groups.client(kind, name, reply, options),
        find: (kind) => groups.find(kind),
        list: () => groups.list(),
      },
      log: SILENT,
      quotas: this.#runtime.startQuotas?.({ runtime, groups, nodes, sleep: (delayMs) => env.sleep(delayMs) }),
      trust: { vo: VO },
      policy: { authorize: () => {} },
      sleep: (delayMs) => env.sleep(delayMs),
      hash: digestOf,
      cipher: cheapCipher,
    }
    const volumes: Volumes = new Volumes(host, () => objects)
    const losses = new Losses(volumes)
    const store = this.disk.open({
      rng: runtime.rng,
      wallMs: () => runtime.wallMs,
      after: (delayMs, run) => timers.after(delayMs, run),
      onDamaged: (name) => void losses.report(name).catch(() => {}),
      onRemove: (name) => onRemove(self, name),
    })
    const witnesses = new Witnesses(host, this.witnesses)
    const { check } = new Capabilities(host, volumes, witnesses)
    const collector = new Collector({ host, store, volumes, losses, witnesses })
    const excessBytes = (): number => store.usage.usedBytes - this.disk.capacityBytes
    const reclaimer = new Reclaimer({ host, store, volumes, collector, excessBytes })
    const ask: AskObjects = (to, request, body, { timeoutMs = REQUEST_MS, signal }) =>
      env.call(to, { request, body }, { timeoutMs, ...(signal && { signal }) })
    // A store frees what it has fetched, and a simulated reply is the other disk's own buffer.
    const fetch: AskObjects = async (...request) => (await ask(...request)).slice()
    const own = new LocalObjects({ host, store, check, reclaimer, ask: fetch })
    const objects = new GridObjects({ host, own, ask })
    const stores = new Stores(host)
    const parts = { host, objects, stores }
    const repair = new Repair(parts)
    const copies = new Copies(parts)
    const repairLoop = new RepairLoop({ host, volumes, repair, copies, stores })
    void volumes.keep(
      {
        health: (volume) => repair.health(volume),
        damaged: (volume, copy) => repair.damaged(volume, copy),
        losses: (volume) => repair.losses(volume),
        requestRepair: () => repairLoop.checkSoon(),
      },
      new CatalogInspector(host, stores, store),
    )
    nodes.offer('xfs', () => ({
      ...this.labels,
      [FREE_SPACE_ATTRIBUTE]: this.isLeaving ? 0 : Math.min(FREE_BYTES, this.disk.freeBytes),
      ...(this.isLeaving && { [DRAINING_ATTRIBUTE]: true }),
    }))
    for (const loop of [collector, reclaimer, new Dissolver(host, volumes, this.#runtime.dissolver)]) void loop.run()
    const member = { ...memberAt(node), ...(key && { key }) }
    const [reader, writer] = [new FileReader(parts), new FileWriter(parts)]
    const storage = this.branchDisk.open(host.sleep)
    const offline = new OfflineWork({ host, volumes, storage, store, stores, collector, reader, writer })
    volumes.offline = offline
    void offline.load()
    this.daemon = {
      self,
      volumes,
      groups,
      reader,
      parts,
      writer,
      handles: new FileHandles({ host, reader, writer, stores }),
      collector,
      reclaimer,
      copies,
      offline,
      objects,
      store,
      member,
      volume: new VolumeSession(volumes.of(VOLUME), member, host),
      runtime,
      sleep: host.sleep,
    }
  }

  #mountServices(node: NodeHost): NodeServices {
    const { directory, ids, onGroupEvent } = this.#runtime
    const timers = new DiskTimers()
    node.mount(diskWire, timers, () => undefined)
    const nodes = new Neighbours(ids)
    node.mount(heartbeatWire, nodes, () => undefined)
    const onEvent = (event: ReplicaEvent): void => onGroupEvent(node.self, event)
    const groups = new MachineGroups({
      node,
      nodes,
      timers,
      disks: this.groupDisks,
      tombstones: this.tombstones,
      directory,
      onEvent,
    })
    return { nodes, groups, timers }
  }
}

const FREE_BYTES = 1_000 * OBJECT_BYTES_MAX
const REQUEST_MS = 60_000

/** Returns the machine's user, who signs with the machine's key, for use at `node`. */
export function memberAt({ self, runtime }: Pick<NodeHost, 'self' | 'runtime'>, volume = VOLUME, node = self): Member {
  const atMs = Math.floor(runtime.wallMs)
  const nonce = Uint8Array.from({ length: 16 }, () => runtime.rng.below(256))
  const said = { volume, node }
  const signed = statementToSign(VO, { action: USE_ACTION, body: said, atMs, nonce })
  const signature = runtime.crypto.sign(STATEMENT_CONTEXT, signed)
  return { id: self, word: { ...said, atMs, nonce, signature } }
}

interface Asked {
  readonly request: ObjectRequest
  readonly body: Uint8Array
}

const bytes = shape.bytes(STORED_BYTES_MAX)
const nameShape = shape.record({ volume: shape.text(64), hash: shape.text(64) })
const methodShape = shape.oneOf('get', 'put')

/** Carries the object requests that real daemons send through `xfs/transport/`. */
const objectWire: CallWire<Asked, Uint8Array> = {
  id: '/sim/objects/1',
  messageBytesMax: STORED_BYTES_MAX + 10_000,
  parseRequest(value) {
    const { request, body } = value as { request: Record<string, unknown>; body: unknown }
    return {
      request: {
        method: methodShape(request['method'], 'method'),
        name: nameShape(request['name'], 'name'),
        capability: request['capability'] as Plain,
        ...(request['isUnchecked'] === true && { isUnchecked: true }),
        ...(typeof request['base'] === 'string' && { base: request['base'] }),
        ...('via' in request && {
          via: shape.peerId(request['via'], 'via'),
          permit: bytes(request['permit'], 'permit'),
        }),
      },
      body: bytes(body, 'body'),
    }
  },
  parseReply: (value) => bytes(value, 'reply'),
}
