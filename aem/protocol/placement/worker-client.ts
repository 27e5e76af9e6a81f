import { asRoostError, isPolicyDenial, Semaphore, shuffle, type PeerId, RoostError } from '../../../overlay/index.ts'
import { HOLD_MS, shorten, unitIdOf, type LeaseTerms } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import {
  absentUnits,
  mayRetryLoss,
  shortfallOf,
  delegatesOf,
  savedStateOf,
  earlierFilesOf,
  type JobReply,
  type JobRequest,
  type KeyWrap,
} from '../model/index.ts'
import { inBackground, isStopping, reasonOf, type JobContext, type Keyring, type Leadership } from '../ports/index.ts'
import { unitSizeOf } from '../jobspec/index.ts'
import type { QuotaGate } from '../quota/index.ts'
import type { NodeFinder } from './node-finder.ts'
import type { Confirmed, PlacementGroup } from './placement-events.ts'
import { claimOf } from './remote-queues.ts'

/** The maximum number of concurrent requests in one placement. */
const ASKED_AT_ONCE = 32
/** How many times a confirmation is sent before the attempt is aborted. */
const CONFIRM_TRIES = 2
/** How long a missing key explains why a job waits. It outlasts the time for which the node is avoided. */
const MISSING_KEY_MS = 10_000
/** Passed instead of a reason to release only holds. Nothing was confirmed, so the unit ids can be reused. */
export const ONLY_HELD = Symbol('only held')

/** Sends the hold, confirm and stop requests of a placement to workers, and classifies their replies. */
export class WorkerClient {
  readonly #context: JobContext
  readonly #leadership: Leadership
  readonly #finder: Pick<NodeFinder, 'avoid' | 'policyOf' | 'mayWait' | 'hasNoOtherNode'>
  readonly #leaseMs: number
  readonly #quota: QuotaGate | undefined
  readonly #keys: Keyring | undefined
  readonly #missingKeys = new WeakMap<ControlledJob, { readonly reason: string; readonly untilMs: number }>()

  constructor(
    context: JobContext,
    leadership: Leadership,
    finder: Pick<NodeFinder, 'avoid' | 'policyOf' | 'mayWait' | 'hasNoOtherNode'>,
    { leaseMs, quota, keys }: WorkerClientOptions,
  ) {
    this.#keys = keys
    this.#quota = quota
    this.#context = context
    this.#leadership = leadership
    this.#finder = finder
    this.#leaseMs = leaseMs
  }

  /**
   * Takes a hold for each unit, using spare nodes if some refuse. Returns the nodes by position in the group; `missing`
   * lists the positions without a hold.
   */
  async holdAll(job: ControlledJob, group: PlacementGroup, found: readonly PeerId[]): Promise<Held> {
    const { count } = shortfallOf(job.view)
    const spares = found.slice(count)
    const nodes = found.slice(0, count)
    const refusals: string[] = []
    let missing = shuffle([...nodes.keys()], this.#context.runtime.rng)
    while (missing.length > 0) {
      const refused: number[] = []
      await this.#each(missing, async (place) => {
        const node = nodes[place]!
        const refusal = await this.hold(job, group, { node, place })
        if (refusal === undefined) return
        refused.push(place)
        refusals.push(`${this.#context.nameOf(node)}: ${refusal.reason}`)
      })
      if (refused.length > spares.length)
        return {
          nodes,
          missing: refused,
          reason: `no capacity for ${count === 1 ? 'a unit' : `${count} units at once`} (${refusals.join('; ')})`,
        }
      for (const place of refused) nodes[place] = spares.shift()!
      missing = refused
    }
    return { nodes, missing }
  }

  hold(
    job: ControlledJob,
    group: PlacementGroup,
    { node, place }: { readonly node: PeerId; readonly place: number },
  ): Promise<Refusal | undefined> {
    const unitId = unitIdOf(job.id, group.attempt, group.first + place)
    return this.#ask(node, { type: 'hold', unitId, ...this.holdRequestOf(job, group) })
  }

  /** Builds the hold request for one unit. */
  holdRequestOf(job: ControlledJob, { modification }: PlacementGroup): HoldRequest {
    const { description } = job.view
    const { reservation } = description
    const { reserved } = modification ?? job.view
    return {
      ...unitSizeOf(description),
      holdMs: HOLD_MS,
      claim: claimOf(job, this.#context),
      ...(reserved && { reserved }),
      ...(reservation !== undefined && { reservation }),
    }
  }

  /** Asks every node to confirm. For a gang, it stops asking after the first failure. */
  async confirmAll(
    job: ControlledJob,
    group: PlacementGroup,
    nodes: readonly PeerId[],
    hostsByNode?: ReadonlyMap<PeerId, string>,
  ): Promise<Confirmed> {
    const isGang = job.view.placement !== 'placed'
    const peers = job.view.units.map(({ node }) => node!)
    const hosts = hostsByNode?.size ? { hosts: peers.map((node) => hostsByNode.get(node) ?? '') } : {}
    let reason: string | undefined
    const units: number[] = []
    const leased = new Set<number>()
    const terms: LeaseTerms[] = []
    const hasNoOtherNode = isGang && this.#finder.hasNoOtherNode(job, nodes)
    await this.#each([...nodes.keys()], async (place) => {
      const index = group.first + place
      const node = nodes[place]!
      for (let tries = 1; tries <= CONFIRM_TRIES && !(isGang && reason !== undefined); tries++) {
        const { refusal, isLeased, promised } = await this.confirm(job, group, {
          index,
          node,
          peers,
          ...hosts,
          hasNoOtherNode,
        })
        if (refusal === undefined) terms.push(promised)
        if (isLeased) leased.add(index)
        if (refusal === undefined) return void units.push(index)
        if (refusal.isPermanent) this.#finder.avoid(job, node, refusal)
        if (refusal.quota) return void (reason ??= refusal.reason)
        if (refusal.isPermanent || tries === CONFIRM_TRIES)
          reason ??= `${this.#context.nameOf(node)} did not confirm: ${refusal.reason}`
      }
    })
    return { reason, units: units.toSorted((one, other) => one - other), leased, terms, leaseMs: this.leaseMsOf(job) }
  }

  async confirm(
    job: ControlledJob,
    { attempt, modification }: PlacementGroup,
    unit: {
      readonly index: number
      readonly node: PeerId
      readonly peers: readonly PeerId[]
      readonly hosts?: readonly string[]
      readonly hasNoOtherNode: boolean
      readonly room?: HoldRequest
    },
  ): Promise<{ readonly refusal: Refusal | undefined; readonly isLeased: boolean; readonly promised: LeaseTerms }> {
    const { node, hasNoOtherNode, ...asked } = unit
    // However the node was chosen, only this request gives it the submission and the right to fetch the secrets.
    const reason = this.#finder.policyOf(job).withheldFrom(node)
    const wrap = reason ?? (job.view.wraps && (await this.#wrapFor(job, node)))
    if (typeof wrap === 'string')
      return {
        refusal: { reason: wrap, isPermanent: true, isPolicy: true, isAnswer: true, isOver: false },
        isLeased: false,
        promised: {},
      }
    const isAwaited = hasNoOtherNode || (!mayRetryLoss(job.view) && this.#finder.mayWait(job))
    const { statement: modified } = modification ?? job.view.modification ?? {}
    const update = job.signedUpdate
    const leaseMs = this.#needsNoLease(node) && !job.view.description.service ? undefined : this.leaseMsOf(job)
    const replicas = (job.view.checkpoints && this.#leadership.replicas) ?? []
    const saved = savedStateOf(job.view, unit.index, replicas)
    const earlierFiles = earlierFilesOf(job.view, unit.index, node, replicas)
    const { keepers } = (job.array ?? job).view
    const request: JobRequest = {
      type: 'confirm',
      jobId: job.id,
      attempt,
      ...asked,
      ...((job.view.size !== undefined || modification) && {
        absent: absentUnits(job.view).filter((index) => index !== unit.index),
      }),
      controller: this.#leadership.origin,
      ...(this.#leadership.delegation && { holders: delegatesOf(this.#leadership.delegation) }),
      ...(keepers && { keepers }),
      ...(this.#leadership.isInterim && { isInterim: true }),
      statement: job.statement,
      ...(wrap && { wrap }),
      ...(modified !== undefined && { modified }),
      ...(update !== undefined && { update }),
      ...(leaseMs !== undefined && { leaseMs }),
      ...(isAwaited && { isAwaited }),
      ...(saved !== undefined && { saved }),
      ...(earlierFiles && { earlierFiles }),
      ...(job.offersRanges && !job.view.update?.statement && { offersRanges: true }),
    }
    let isLeased = false
    let promised: LeaseTerms = {}
    const refusal = await this.#ask(node, request, (reply) => {
      isLeased = reply.type === 'confirmed' && reply.isLeased === true
      if (reply.type === 'confirmed' && (reply.isAwaited || this.#finder.mayWait(job))) promised = reply
      // The job could not end any better elsewhere, so the wait has no limit.
      if (promised.isAwaited && hasNoOtherNode) promised = { isAwaited: true }
      // The node has confirmed the unit for an earlier controller.
      if (reply.type === 'confirmed' && reply.revision !== job.view.update?.revision)
        throw new RoostError('BUSY', 'it confirmed an earlier revision of the job')
    })
    if (refusal?.quota) this.#quota?.noteRefusal(job, refusal.quota)
    return { refusal, isLeased, promised }
  }

  /** Returns a sealed job's key for a node, or why there is none. */
  async #wrapFor(job: ControlledJob, node: PeerId): Promise<KeyWrap | string | undefined> {
    try {
      const wrap = await this.#keys?.wrapFor(job.keyed, node)
      this.#missingKeys.delete(job)
      return wrap
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      const reason = reasonOf(thrown)
      this.#missingKeys.set(job, { reason, untilMs: this.#context.runtime.nowMs + MISSING_KEY_MS })
      return reason
    }
  }

  /** Returns the reason if a node that would take a job has just been passed over for lack of its key. */
  missingKeyOf(job: ControlledJob): string | undefined {
    const missing = this.#missingKeys.get(job)
    return missing && missing.untilMs > this.#context.runtime.nowMs ? missing.reason : undefined
  }

  leaseMsOf({ view }: ControlledJob): number | undefined {
    return view.description.onNodeLoss === 'rerun' ? this.#leaseMs : undefined
  }

  /** Releases units in the background. This is best effort: holds expire, and confirmed nodes ask the controller. */
  release(
    job: ControlledJob,
    { attempt, first }: PlacementGroup,
    nodes: readonly PeerId[],
    reason: string | typeof ONLY_HELD,
  ): void {
    const details =
      reason === ONLY_HELD ? { reason: 'the hold is no longer needed', isOnlyHeld: true } : { reason: shorten(reason) }
    const stopping = this.#each([...nodes.keys()], async (place) => {
      const unitId = unitIdOf(job.id, attempt, first + place)
      await this.#ask(nodes[place]!, { type: 'stop', unitId, ...details })
    })
    inBackground(this.#context, job.id, stopping)
  }

  /**
   * Returns whether the node is this controller and its log is not replicated. No other node could then rerun the
   * units, so they need no lease and survive any pause of the daemon.
   */
  #needsNoLease(node: PeerId): boolean {
    return node === this.#context.runtime.self && this.#leadership.delegation === undefined
  }

  /** Sends a request. Returns undefined on success, and otherwise the refusal or error. */
  async #ask(node: PeerId, request: JobRequest, onDone?: (reply: JobReply) => void): Promise<Refusal | undefined> {
    try {
      const reply: JobReply = await this.#context.ask(node, request)
      if (reply.type === 'refused' || reply.type === 'given-up')
        return { ...reply, isPermanent: false, isAnswer: true, isOver: reply.type === 'given-up' }
      onDone?.(reply)
      return undefined
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      const { code } = asRoostError(thrown)
      return {
        reason: `${reasonOf(thrown)} (${code})`,
        isPermanent: !TRANSIENT_CODES.has(code),
        isPolicy: isPolicyDenial(thrown),
        isAnswer: false,
        isOver: false,
      }
    }
  }

  async #each(indexes: readonly number[], work: (index: number) => Promise<void>): Promise<void> {
    const semaphore = new Semaphore(ASKED_AT_ONCE)
    await Promise.all(indexes.map((index) => semaphore.run(() => work(index))))
  }
}

interface WorkerClientOptions {
  readonly leaseMs: number
  readonly quota: QuotaGate | undefined
  readonly keys: Keyring | undefined
}

/** A worker's refusal, or a failed request. */
interface Refusal {
  readonly reason: string
  /** Whether a retry would fail too, for example because the signature is rejected. */
  readonly isPermanent: boolean
  /** Whether a policy denied the request. */
  readonly isPolicy?: boolean
  /** Whether the worker replied, so that the request certainly had no effect. */
  readonly isAnswer: boolean
  /** Whether the worker knows this unit id as already ended. */
  readonly isOver: boolean
  /** The unit's size, if the worker got no quota grant for it. */
  readonly quota?: Parameters<QuotaGate['noteRefusal']>[1]
}

type HoldRequest = NonNullable<(JobRequest & { type: 'confirm' })['room']>

/** Errors that a retry may fix. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set([
  'PEER_UNREACHABLE',
  'CALL_TIMEOUT',
  'CONNECTION_LOST',
  'BUSY',
  'DISK_FULL',
  'STORE_FAILED',
])

interface Held {
  readonly nodes: readonly PeerId[]
  readonly missing: readonly number[]
  readonly reason?: string
}
