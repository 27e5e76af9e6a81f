import { Semaphore, shuffle, grantsAccess, type PeerId } from '../../../overlay/index.ts'
import { FIND_MS, REPLACE_MS, shorten, utcText, type JobId } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { isFinal, shortfallOf, runningUnits, type ReservationView } from '../model/index.ts'
import { isStopping, reasonOf, type JobContext, type ControllerPorts, type NodesPort } from '../ports/index.ts'
import {
  arranged,
  requirementOf,
  spanFault,
  spanOf,
  timesText,
  unarrangedText,
  unitSizeOf,
  type Placed,
  type Span,
} from '../jobspec/index.ts'
import { conditionsOf, wantedOf } from '../why/index.ts'
import { AllowedNodes, JobPolicy, subjectOf } from '../policy/index.ts'

export interface ReservedNodesPorts extends Pick<ControllerPorts, 'heirOf' | 'groupsOf' | 'policy' | 'quotas'> {
  readonly nodes: NodesPort
  /** Looks up a reservation. Rejects if its controller is unreachable. */
  readonly reservationOf: (jobId: JobId) => Promise<ReservationView>
}

/**
 * The maximum number of nodes whose calendars one reservation queries. In a larger grid, the first ones found are used.
 */
const ASKED_COUNT_MAX = 500
const ASKED_AT_ONCE = 32

/** How many start times are tried in the search for one at which enough nodes are free. */
const TIMES_COUNT_MAX = 16

/** How many nodes' reasons a refusal includes. */
const REASONS_COUNT_MAX = 3

/** The longest sleep of a job that waits for its reservation, which may be moved or cancelled in the meantime. */
const REST_MS_MAX = 300_000

/** A search result: the nodes, a reason to keep waiting, or a final refusal. */
export type Found<Node = PeerId> = readonly Node[] | string | Refused

export interface Refused {
  readonly refusal: string
}

/**
 * Chooses nodes for a reservation from their calendars, and for a job from the nodes of its reservation. Neither waits
 * in node queues; a request that cannot be met is refused.
 */
export class ReservedNodes {
  readonly #context: JobContext
  readonly #ports: ReservedNodesPorts
  /** When each waiting job's reservation starts, in monotonic time. */
  readonly #beginMs = new WeakMap<ControlledJob, number>()
  readonly #owners = new WeakMap<ControlledJob, { readonly owner: string; readonly untilMs: number }>()

  constructor(context: JobContext, ports: ReservedNodesPorts) {
    this.#context = context
    this.#ports = ports
  }

  /**
   * Returns enough nodes that are free for the whole period, best first, or a reason to retry. A refusal names the
   * earliest start that would work.
   */
  async free(job: ControlledJob): Promise<Found> {
    const { description } = job.view
    const { rank } = description
    const span = job.view.reserved!
    const { count, countMin } = shortfallOf(job.view)
    const query = { where: requirementOf(description), count: ASKED_COUNT_MAX, ...(rank !== undefined && { rank }) }
    const except = new Set(runningUnits(job.view).map(({ node }) => node!))
    const allowed = new AllowedNodes(this.#context, this.#ports, job.view)
    const { candidates, rejections } = await allowed.find(query, { timeoutMs: FIND_MS, except })
    const silentCount = rejections.filter(({ reason }) => reason === 'silent').length
    if (candidates.length < countMin) {
      const reason = allowed.explain(
        `${nodesText(countMin)} requested, ${candidates.length} reachable and matching \`where\``,
      )
      return candidates.length + silentCount < countMin ? refused(reason) : reason
    }
    const free = await this.#freeOf(job, candidates, { span, countMin })
    if (!isFound(free)) return free
    const inOrder = rank === undefined ? shuffle([...free], this.#context.runtime.rng) : free
    const how = description.reserve!
    const chosen = arranged(inOrder, count, how, placedAmong(this.#ports.nodes, except))
    if (chosen.length >= countMin) return chosen.map(({ id }) => id)
    const reason = `${nodesText(countMin)} requested, ${free.length} free then; ${unarrangedText(free, countMin, how)}`
    return job.view.placement === 'placed' ? reason : refused(reason)
  }

  /** Returns a reservation's current nodes if all of them are free in another period. Throws `DENIED` if a policy forbids it. */
  async stay(job: ControlledJob, span: Span): Promise<Found> {
    const nodes = runningUnits(job.view).map(({ node }) => ({ id: node! }))
    if (this.#ports.policy) {
      const policy = new JobPolicy(this.#ports, subjectOf({ ...job.view, reserved: span }))
      await Promise.all(nodes.map(async (node) => policy.requireOn(node)))
    }
    const free = await this.#freeOf(job, nodes, { span, countMin: nodes.length })
    return isFound(free) ? free.map(({ id }) => id) : free
  }

  /** Returns suitable nodes from the job's reservation, or why it must wait. */
  async within(job: ControlledJob): Promise<Found> {
    const { description, owner } = job.view
    let reservation: ReservationView
    try {
      reservation = await this.#ports.reservationOf(description.reservation!)
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      return `cannot look up its reservation: ${reasonOf(thrown)}`
    }
    const { wallMs, nowMs, rng } = this.#context.runtime
    const { reserved, state } = reservation
    if (!reserved) return refused(`${description.reservation} is a job, not a reservation`)
    const [holder, user] = [reservation.owner, owner].map((member) => this.#ports.heirOf(member) ?? member)
    if (holder !== user && !grantsAccess(reservation.allow, owner, this.#ports.groupsOf(owner)))
      return refused('its reservation belongs to another member')
    if (isFinal(state) || wallMs >= reserved.untilMs) return refused('its reservation has ended')
    this.#beginMs.set(job, nowMs + reserved.fromMs - wallMs)
    if (wallMs < reserved.fromMs) return `its reservation begins at ${utcText(reserved.fromMs)}`
    if (holder !== user)
      this.#owners.set(job, { owner: reservation.owner, untilMs: Math.min(reserved.untilMs, wallMs + REST_MS_MAX) })
    const { count, countMin, taken } = shortfallOf(job.view)
    const conditions = conditionsOf(wantedOf(description)).filter(({ isLive }) => !isLive)
    const isFit = (node: PeerId): boolean => {
      const { attributes } = this.#ports.nodes.get(node) ?? {}
      return !attributes || conditions.every((condition) => condition.holds(attributes, this.#context.runtime))
    }
    const kept = reservation.units.filter(({ state, isGivenBack }) => state === 'running' && !isGivenBack)
    let fitting = kept.map(({ node }) => node!).filter((node) => !taken.has(node) && isFit(node))
    const allowed = new AllowedNodes(this.#context, this.#ports, job.view)
    if (this.#ports.policy) fitting = (await allowed.filter(fitting.map((id) => ({ id })))).map(({ id }) => id)
    const reason = allowed.explain(`${nodesText(countMin)} requested, ${fitting.length} matching in its reservation`)
    if (fitting.length < countMin) return reason
    const { arrangement = {} } = description
    const inOrder = shuffle(fitting, rng).map((id) => ({ id, attributes: this.#ports.nodes.get(id)?.attributes ?? {} }))
    const chosen = arranged(inOrder, count, arrangement, placedAmong(this.#ports.nodes, taken))
    if (chosen.length >= countMin) return chosen.map(({ id }) => id)
    return `${reason}; ${unarrangedText(inOrder, countMin, arrangement)}`
  }

  /**
   * Returns the retry delay for a job whose reservation has not started, or for a reservation that is short of nodes.
   */
  restMs(job: ControlledJob): number | undefined {
    if (job.view.reserved && job.view.placement === 'placed') return REPLACE_MS
    const leftMs = this.beginsInMs(job)
    return leftMs > 0 ? Math.min(leftMs, REST_MS_MAX) : undefined
  }

  /**
   * Returns the other member in whose reservation a job was last to be placed. The answer expires, so that a job that
   * waits for quota looks again whether the reservation has ended.
   */
  ownerOf(job: ControlledJob): string | undefined {
    const known = this.#owners.get(job)
    return known && this.#context.runtime.wallMs < known.untilMs ? known.owner : undefined
  }

  /** Returns the time until a waiting job's reservation begins, which is not positive if it has none or has begun. */
  beginsInMs(job: ControlledJob): number {
    return (this.#beginMs.get(job) ?? 0) - this.#context.runtime.nowMs
  }

  async #freeOf<Node extends { readonly id: PeerId }>(
    job: ControlledJob,
    nodes: readonly Node[],
    wanted: Wanted,
  ): Promise<Found<Node>> {
    const { span, countMin } = wanted
    const fault = spanFault(span, this.#context.runtime.wallMs)
    if (fault !== undefined) return refused(fault)
    const answers = await this.#ask(job, nodes, span)
    const free = nodes.filter((_, index) => answers[index]!.atMs === span.fromMs)
    if (free.length >= countMin) return free
    const silentCount = answers.filter(({ isSilent }) => isSilent).length
    if (free.length + silentCount >= countMin)
      return `${nodesText(countMin)} requested, ${free.length} free then, ${silentCount} did not answer`
    const reasons = answers.flatMap(({ reason }, index) =>
      reason === undefined ? [] : `${this.#context.nameOf(nodes[index]!.id)}: ${reason}`,
    )
    const earliestMs = await this.#earliest(job, nodes, { ...wanted, answers })
    const earliest =
      earliestMs === undefined ? 'no available time was found' : `the earliest available time is ${utcText(earliestMs)}`
    const what = `${nodesText(countMin)} requested ${timesText(span)}, ${free.length} free then`
    // Put the suggested time first, because the reasons may be truncated.
    return refused(`${what}; ${earliest} (${reasons.slice(0, REASONS_COUNT_MAX).join('; ')})`)
  }

  /**
   * Finds the earliest start at which enough nodes are free together. It iterates, because one node may be busy again
   * by the time another is free.
   */
  async #earliest(
    job: ControlledJob,
    nodes: readonly { readonly id: PeerId }[],
    { span: { fromMs, untilMs }, countMin, answers: first }: Wanted & { readonly answers: readonly Answer[] },
  ): Promise<number | undefined> {
    let answers = first
    for (let tries = 0; tries < TIMES_COUNT_MAX; tries++) {
      const times = answers.flatMap(({ atMs }) => atMs ?? []).toSorted((one, other) => one - other)
      const atMs = times[countMin - 1]
      if (atMs === undefined) return undefined
      // Round up to a whole second, so that the user can type it.
      const roundMs = Math.ceil(atMs / 1_000) * 1_000
      answers = await this.#ask(job, nodes, { fromMs: roundMs, untilMs: roundMs + untilMs - fromMs })
      if (answers.filter((answer) => answer.atMs === roundMs).length >= countMin) return roundMs
    }
    return undefined
  }

  async #ask(
    job: ControlledJob,
    nodes: readonly { readonly id: PeerId }[],
    reserved: Span,
  ): Promise<readonly Answer[]> {
    const { description, owner } = job.view
    const request = {
      type: 'when-free',
      jobId: job.id,
      ...unitSizeOf(description),
      owner,
      reserved: spanOf(reserved),
    } as const
    const semaphore = new Semaphore(ASKED_AT_ONCE)
    return Promise.all(
      nodes.map(({ id }) =>
        semaphore.run(async (): Promise<Answer> => {
          try {
            const reply = await this.#context.ask(id, request)
            return reply.type === 'free-from' ? reply : { isSilent: true }
          } catch (thrown) {
            if (isStopping(thrown)) throw thrown
            return { isSilent: true }
          }
        }),
      ),
    )
  }
}

/** Returns the known attributes of a job's existing nodes, for use by `spread` and `pack`. */
export function placedAmong(nodes: Pick<NodesPort, 'get'>, ids: ReadonlySet<PeerId>): readonly Placed[] {
  return [...ids].flatMap((id) => {
    const { attributes } = nodes.get(id) ?? {}
    return attributes ? [{ attributes }] : []
  })
}

interface Wanted {
  readonly span: Span
  readonly countMin: number
}

interface Answer {
  readonly atMs?: number
  readonly reason?: string
  /** The node did not reply, so it may still be free. */
  readonly isSilent?: true
}

export function isFound<Node>(found: Found<Node>): found is readonly Node[] {
  return Array.isArray(found)
}

function refused(reason: string): Refused {
  return { refusal: shorten(reason) }
}

function nodesText(count: number): string {
  return `${count} ${count === 1 ? 'node' : 'nodes'}`
}
