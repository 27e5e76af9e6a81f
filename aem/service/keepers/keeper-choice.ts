import { setTimeout as pause } from 'node:timers/promises'
import type { Host } from '../../../overlay/contract/index.ts'
import { availabilityOf, compareAvailability, mayStoreOn, RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  candidatesFor,
  inputCopiesCountOf,
  permittedNodes,
  standingOf,
  type ControllerPorts,
  type PermissionPorts,
  type PrivateJob,
} from '../../protocol/index.ts'

const POLL_MS = 250
/** How long a copy may make no progress before another node gets one too. */
const STALLED_MS = 5_000
/** How many stalled copies may continue beside the wanted ones, and how many nodes are tried in all. */
const STALLED_COUNT_MAX = 2
const TARGETS_COUNT_MAX = 8
/** How long the other copies are awaited after the first. Those that finish later cost the job a further log entry. */
const LINGER_MS = 50
/** How long a node has to state its attributes, if those that this node has heard of exclude it. */
const ATTRIBUTES_MS = 2_000

/** Data on its way from this node to others. */
export interface Shipment {
  /** The nodes that have much of the data already, or will need it anyway. */
  readonly preferred?: readonly PeerId[]
  /** Resolves once the node has verified and synced everything. */
  sendTo(node: PeerId): Promise<void>
  /** Returns how many bytes the node has received. */
  progressAt?(node: PeerId): number
}

export type ChoicePorts = PermissionPorts & Pick<ControllerPorts, 'replicasOf' | 'isNodeRemoved' | 'isNodeLeaving'>

interface Dependencies {
  readonly host: Pick<Host, 'self' | 'nodes' | 'log'>
  readonly ports: ChoicePorts
  /** Returns how much of the disk space that this machine's owner lends is free. */
  readonly roomBytes: () => number
}

/** Chooses the nodes that get a new job's inputs, and checks both ends of every copy. */
export class KeeperChoice {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Lists the other nodes that could take a job's inputs now, best first, of which `count` should. */
  async targetsFor(job: PrivateJob, preferred: readonly PeerId[] = []): Promise<{ targets: PeerId[]; count: number }> {
    const { self, nodes } = this.#dependencies.host
    const { ports } = this.#dependencies
    const count = inputCopiesCountOf(job, ports) - 1
    const candidates = await candidatesFor(job, ports)
    const targets = candidates.filter((node) => node !== self && standingOf(node, ports) === 'up')
    targets.sort(
      (one, other) =>
        compareAvailability(availabilityOf(nodes.get(one)), availabilityOf(nodes.get(other))) ||
        Number(preferred.includes(other)) - Number(preferred.includes(one)),
    )
    return { targets, count }
  }

  /**
   * Copies data to as many nodes as its job should have, and returns those that have it. It waits only for the first; the
   * others continue. It never fails: the result is empty if no permitted node that is up takes the data within `limitMs`.
   */
  async spread(job: PrivateJob, shipment: Shipment, limitMs = Infinity): Promise<PeerId[]> {
    const { nodes, log } = this.#dependencies.host
    const { targets, count } = await this.targetsFor(job, shipment.preferred)
    const untried = targets.slice(0, count > 0 ? TARGETS_COUNT_MAX : 0)
    const stored: PeerId[] = []
    const copies = new Map<PeerId, { readonly ended: Promise<unknown>; bytes: number; movedMs: number }>()
    const start = (node: PeerId): void => {
      const ended = shipment
        .sendTo(node)
        .then(
          () => stored.push(node),
          (error: unknown) => log.info({ peer: node, error }, "a node did not take a job's inputs"),
        )
        .finally(() => copies.delete(node))
      copies.set(node, { ended, bytes: 0, movedMs: performance.now() })
    }
    const endings = (): Promise<unknown>[] => [...copies.values()].map(({ ended }) => ended)
    const untilMs = performance.now() + limitMs
    while (stored.length === 0 && performance.now() < untilMs) {
      for (const [node, copy] of copies) {
        const bytes = shipment.progressAt?.(node) ?? 0
        if (bytes !== copy.bytes) Object.assign(copy, { bytes, movedMs: performance.now() })
        if (nodes.get(node)?.state !== 'alive') copies.delete(node)
      }
      const movingCount = [...copies.values()].filter(({ movedMs }) => performance.now() - movedMs < STALLED_MS).length
      const freeCount = Math.min(count - movingCount, count + STALLED_COUNT_MAX - copies.size)
      for (const node of untried.splice(0, Math.max(0, freeCount))) start(node)
      if (copies.size === 0) break
      await Promise.race([...endings(), pause(POLL_MS, undefined, { ref: false })])
    }
    if (copies.size > 0) await Promise.race([Promise.all(endings()), pause(LINGER_MS, undefined, { ref: false })])
    return [...stored]
  }

  /** Returns whether a node may read a job. Gossip may lag, so a node that seems to be excluded is asked. */
  async isPermitted(job: PrivateJob, id: PeerId): Promise<boolean> {
    const { nodes } = this.#dependencies.host
    const { ports } = this.#dependencies
    // Without attributes, a node would match every job that asks for none.
    const attributes = nodes.get(id)?.attributes ?? { JobCores: 0 }
    if ((await permittedNodes(job, [{ id, attributes }], ports)).length > 0) return true
    const { candidates } = await nodes.find(
      { where: 'true', count: 1 },
      { timeoutMs: ATTRIBUTES_MS, among: new Set([id]) },
    )
    return (
      (
        await permittedNodes(
          job,
          candidates.filter((node) => node.id === id),
          ports,
        )
      ).length > 0
    )
  }

  /** Throws `DENIED` unless a node may store a job's inputs. */
  async requirePermitted(job: PrivateJob, id: PeerId): Promise<void> {
    const { nodes } = this.#dependencies.host
    const node = nodes.get(id)
    if (mayStoreOn(nodes, { ...node, id }) && (await this.isPermitted(job, id))) return
    throw new RoostError('DENIED', `${node?.name || id} may not store the inputs of a job that it could not run`)
  }

  /** Throws `DENIED` unless this node may store a job's inputs, and its owner allows it. Replicas have agreed to that. */
  async requireWelcome(job: PrivateJob): Promise<void> {
    const { host, ports, roomBytes } = this.#dependencies
    if (job.controller === host.self) return
    await this.requirePermitted(job, host.self)
    if (ports.replicasOf(job.controller).includes(host.self)) return
    const filesBytes = (job.inputs ?? []).reduce((sum, { bytes }) => sum + bytes, 0)
    if (filesBytes + (job.description.stage.snapshot?.bytes ?? 0) > roomBytes())
      throw new RoostError('DENIED', "this node does not store the job's inputs: they exceed its disk limit")
  }
}
