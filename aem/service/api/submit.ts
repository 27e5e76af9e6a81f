import type { GridFiles } from '../../../overlay/contract/index.ts'
import { asRoostError, BoundedSet, RoostError, type Audit, type PeerId } from '../../../overlay/index.ts'
import {
  attributeWarnings,
  jobIdOf,
  keeperList,
  readSubmission,
  requireSameJob,
  SUBMIT_ACTION,
  VerifiedSubmission,
  volumesOf,
  type JobView,
  type JobDescription,
  type SealCipher,
} from '../../protocol/index.ts'
import { boundedJson, encodeStatement, JOB_BYTES_MAX, openSent, readForm, type Submitted } from '../http/index.ts'
import { repeatAtNextLeader } from '../peers/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import { ExpiryReminders } from './expiring-results.ts'
import { expiryWarning } from './expiry.ts'
import type { SealedJobs } from './sealed-jobs.ts'
import { requireFeasible, submitJob, type SubmitDependencies } from './submission.ts'

/** Timeout for a forwarded submission. The leader has to write the job to several disks. */
const LEADER_REQUEST_MS = 15_000

/** How many recent submissions are remembered as possibly being in the replicated log. */
const OFFERED_COUNT_MAX = 1_000

const NO_MAIL = 'this node is not set up to send mail; see `plugins.aem.mail` in docs/reference/configuration.md'

type Dependencies = SubmitDependencies & {
  readonly audit?: Audit | undefined
  readonly files: Pick<GridFiles, 'mergeOffline'> | undefined
  readonly sealed: Pick<SealedJobs, 'open'>
  readonly sealCipher: SealCipher
  readonly earlySearch?: { start(description: JobDescription): void }
} & Pick<ApiDependencies, 'trust' | 'sendsMail' | 'nodes' | 'misfitOf'>

/** Receives submissions, and forwards them if another node leads the job log. */
export class SubmitApi {
  readonly #dependencies: Dependencies
  readonly #offered = new BoundedSet<string>(OFFERED_COUNT_MAX)

  readonly #reminders: ExpiryReminders

  constructor(dependencies: Dependencies) {
    this.#reminders = new ExpiryReminders(dependencies.agent)
    this.#dependencies = dependencies
  }

  /** Accepts a job, or forwards it if another node currently controls this node's jobs. */
  async submit(
    request: Request,
    call: ApiRequest,
    { isNewKey }: { isNewKey?: boolean | undefined } = {},
  ): Promise<Submitted> {
    const { agent, logGroups, self, check, crypto, sealed, sealCipher } = this.#dependencies
    const { caller, signal } = call
    const { keys, ...form } = await readForm(request)
    // Verify before storing anything. The nonce is used up only when the job is accepted.
    const verified = VerifiedSubmission.verify(form.statement, check, keys.wraps)
    const submitted = async (
      job: Pick<Submitted, 'id' | 'lacks'> & Partial<JobView>,
      origin = self,
    ): Promise<Submitted> => {
      this.#dependencies.audit?.describe(SUBMIT_ACTION, { object: job.id })
      const lacks = job.description ? await this.warningFor(job.description, verified) : job.lacks
      return {
        id: job.id,
        copies: logGroups.copiesOf(origin),
        copiesWanted: logGroups.copiesWanted,
        ...(lacks && { lacks }),
      }
    }
    // A peer is either a submit node that forwards to its leader, or a client whose job is signed for this node.
    if (caller.via === 'peer' && verified.submission.controller !== self) {
      const origin = verified.submission.controller
      if (caller.peer !== undefined && logGroups.replicasOf(caller.peer).includes(self))
        this.#requireLeader(caller.peer)
      const keepers = caller.peer === origin ? keepersIn(request) : undefined
      const view = await submitJob(form, verified, this.#dependencies, { keepers }).catch((thrown: unknown) => {
        // Control can leave this node while it stores the inputs.
        if (caller.peer === origin && asRoostError(thrown).code === 'DENIED') this.#requireLeader(origin)
        throw thrown
      })
      return submitted(view, view.controller)
    }
    logGroups.requireAccepting()
    const jobId = jobIdOf(form.statement, crypto)
    const body = openSent(verified.body, keys, sealCipher)
    const whole = verified.submission.isSealed ? readSubmission(body) : verified.submission
    requireFeasible(whole.description)
    if (!logGroups.view(jobId)) await this.#requireMerged(whole.description)
    /** An idempotency key may have returned an earlier job. */
    const compared = async (job: Parameters<typeof submitted>[0]): Promise<Submitted> => {
      if (whole.key !== undefined && job.id !== jobId)
        requireSameJob({ ...(await sealed.open(job.id, call)), id: job.id }, body, crypto)
      return submitted(job)
    }
    const interimTwin = async (): Promise<JobView | undefined> =>
      whole.key === undefined ? undefined : agent.keyedInterim(verified)
    const mayHaveKey = whole.key !== undefined && !isNewKey
    let keepers: readonly PeerId[] | undefined
    const attempt = async (): Promise<Submitted> => {
      const wasOffered = this.#offered.has(jobId)
      try {
        // Only the log's leader can tell whether it has a key, a singleton's predecessor, or this job from an earlier try.
        const { description } = verified.submission
        const mayBeInterim = !mayHaveKey && !description.singleton && !wasOffered && !logGroups.view(jobId)
        const earlier = await interimTwin()
        if (earlier) return compared(earlier)
        const { leader, isInterim } = await logGroups.routeSubmission({ mayBeInterim })
        // The first try may have been accepted during the wait for a route.
        const meanwhile = await interimTwin()
        if (meanwhile) return compared(meanwhile)
        if (leader === self && !isInterim) this.#dependencies.earlySearch?.start(description)
        const shared =
          keys.jobKey && verified.submission.isSealed
            ? verified.withWraps(await agent.keys.share(verified, keys.jobKey, logGroups.replicasOf(self)))
            : verified
        if (isInterim)
          return { ...(await submitted(await submitJob(form, shared, this.#dependencies, { isInterim }))), isInterim }
        this.#offered.add(jobId)
        if (leader === self) return compared(await submitJob(form, shared, this.#dependencies))
        // The latest policy may not have reached the leader yet.
        this.#dependencies.policyOf({ owner: verified.owner, description: verified.submission.description }).require()
        keepers ??= logGroups.view(jobId)?.keepers ?? (await this.#dependencies.inputKeeper.keep(form, verified))
        return compared(await this.#forward(leader, shared, keepers, signal))
      } catch (thrown) {
        if (asRoostError(thrown).certain && !wasOffered) this.#offered.delete(jobId)
        throw thrown
      }
    }
    return repeatAtNextLeader(attempt, { signal })
  }

  /** Sends a submission to the leader without its inputs, which the leader may not be allowed to read. */
  async #forward(
    leader: PeerId,
    { statement, wraps }: VerifiedSubmission,
    keepers: readonly PeerId[],
    signal: AbortSignal,
  ): Promise<Submitted> {
    const response = await this.#dependencies.controllers.ask(leader, `/jobs?keepers=${keepers.join()}`, {
      method: 'POST',
      headers: { 'content-type': 'application/cbor' },
      body: encodeStatement({ ...(statement as object), ...(wraps.length > 0 && { wraps }) }),
      signal: AbortSignal.any([signal, AbortSignal.timeout(LEADER_REQUEST_MS)]),
    })
    return (await boundedJson(response, JOB_BYTES_MAX)) as Submitted
  }

  /** Returns a line for each thing that a job needs and the grid lacks. */
  async warningFor(description: JobDescription, { owner, statement }: VerifiedSubmission): Promise<string> {
    const { sendsMail, misfitOf, trust } = this.#dependencies
    // A reservation does not wait: it is refused with its own reason.
    const misfit = description.reserve ? undefined : await misfitOf?.(description)
    const { modules, ...withoutModules } = description
    const lacksOnlyModules = misfit && modules && (await misfitOf?.(withoutModules)) === undefined
    const policy = this.#dependencies.policyOf({ owner, description })
    const { nodes } = this.#dependencies
    const denial =
      !description.reserve && policy.classKey !== '' && !nodes.hasSeveralCells?.() && policy.denialOnAll(nodes.list())
    // A misfit already explains what is wrong with `where`.
    const checked = misfit ? { ...description, where: 'true' } : description
    const warnings = [
      ...(await attributeWarnings(checked, nodes)),
      denial && `no known node may run the job: ${denial}`,
      description.notify?.mail !== undefined && !sendsMail && NO_MAIL,
      description.signal && !description.limits.timeMs && 'the job has no time limit, so its `signal` is never sent',
      expiryWarning(description, statement, trust),
      this.#reminders.take(owner),
      misfit && `the job cannot start until the grid changes: ${misfit}`,
      lacksOnlyModules && 'to run it without its modules, cancel it and submit with --ignore-modules',
    ]
    return warnings.filter(Boolean).join('\n')
  }

  /**
   * Refuses a job that could read a volume without the changes that this node made offline. The job cannot wait for them
   * instead, because any replica may come to control it, and only this node knows of them.
   */
  async #requireMerged(description: JobDescription): Promise<void> {
    const { to: _to, upload: _upload, ...stage } = description.stage
    for (const volume of volumesOf({ ...description, stage }))
      try {
        await this.#dependencies.files?.mergeOffline?.(volume)
      } catch (cause) {
        throw new RoostError(
          'VOLUME_OFFLINE',
          `the job was not submitted, because it would read volume ${volume} without this machine's offline changes`,
          { cause, certain: true, hint: 'submit it again once they have merged; `roost status` shows when' },
        )
      }
  }

  /** Rejects a submission forwarded by a submit node that wrongly believes this node leads its job log. */
  #requireLeader(origin: PeerId): void {
    if (!this.#dependencies.agent.leaderships.some((leadership) => leadership.origin === origin))
      throw new RoostError('CONTROLLER_SUPERSEDED', `this node no longer controls the jobs submitted at ${origin}`)
  }
}

/** Reads the nodes on which a submit node has stored the inputs of a job that it forwards. */
function keepersIn({ url }: Request): readonly PeerId[] | undefined {
  const text = new URL(url).searchParams.get('keepers')
  return text ? keeperList(text.split(','), 'keepers') : undefined
}
