import { setTimeout as pause } from 'node:timers/promises'
import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { JobId, JobView } from '../../protocol/index.ts'
import { boundedJson, formOf, JOB_BYTES_MAX, readForm, type Submitted } from '../http/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import { copyInputs, submitJob, type SubmitDependencies } from './submission.ts'

/** Who controls the jobs of this node may change while one is submitted: for so long it is tried again, with a pause. */
const LEADER_WAIT_MS_MAX = 60_000
const LEADER_RETRY_MS = 250
/** How long one who controls them may take to answer: it writes the job to several disks. */
const LEADER_REQUEST_MS = 15_000
/** It changed hands at this very moment, or who controls them is gone, or says nothing. The same statement again is the same job. */
const AGAIN_CODES: ReadonlySet<string> = new Set([
  'CONTROLLER_SUPERSEDED',
  'PEER_UNREACHABLE',
  'CONNECTION_LOST',
  'CALL_TIMEOUT',
  'CANCELLED',
])

const NO_MAIL = 'this node is not set up to send mail; see `plugins.aem.mail` in docs/reference/configuration.md'

type Dependencies = SubmitDependencies & Pick<ApiDependencies, 'sendsMail'>

/** Receives submissions, and forwards them if another node leads the job log. */
export class SubmitApi {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** A job that is submitted here while another node controls this one's jobs is handed on to it. */
  async submit(request: Request, { caller, signal }: ApiRequest): Promise<Submitted> {
    const { logGroups, self, controllers, sendsMail } = this.#dependencies
    const form = await readForm(request)
    const submitted = ({ id, description }: Pick<JobView, 'id'> & Partial<JobView>, origin = self): Submitted => ({
      id,
      copies: logGroups.copiesOf(origin),
      copiesWanted: logGroups.copiesWanted,
      ...(description?.notify?.mail !== undefined && !sendsMail && { lacks: NO_MAIL }),
    })
    if (caller.via === 'peer') {
      this.#requireLeader(caller.peer)
      const view = await submitJob(form, this.#dependencies)
      return submitted(view, view.controller)
    }
    const late = AbortSignal.timeout(LEADER_WAIT_MS_MAX)
    for (;;)
      try {
        const leader = await logGroups.ownLeader()
        if (leader === self) return submitted(await submitJob(form, this.#dependencies))
        const init = { method: 'POST', body: formOf(form) }
        const inTime = AbortSignal.any([signal, AbortSignal.timeout(LEADER_REQUEST_MS)])
        const response = await controllers.ask(leader, '/jobs', { ...init, signal: inTime })
        return submitted((await boundedJson(response, JOB_BYTES_MAX)) as { id: JobId })
      } catch (thrown) {
        const { code, certain } = asRoostError(thrown)
        const isWorthAnother = AGAIN_CODES.has(code) || (code === 'GROUP_UNREACHABLE' && !certain)
        if (late.aborted || signal.aborted || !isWorthAnother) throw thrown
        await pause(LEADER_RETRY_MS, undefined, { signal })
      }
  }

  /** A home that asks whom it takes for the holder of its board may be wrong for a moment. */
  #requireLeader(origin: PeerId | undefined): void {
    const { logGroups, agent, self } = this.#dependencies
    if (origin === undefined || !logGroups.replicasOf(origin).includes(self)) return
    if (!agent.leaderships.some((leadership) => leadership.origin === origin))
      throw new RoostError('CONTROLLER_SUPERSEDED', `this node no longer controls the jobs submitted at ${origin}`)
  }

  /** Keeps a copy of a job's input files, for a home whose board this node keeps. */
  async copy(request: Request, { caller }: ApiRequest): Promise<void> {
    const { logGroups } = this.#dependencies
    const { statement, files } = await readForm(request)
    await copyInputs({ statement, files }, this.#dependencies, (origin) => {
      if (caller.peer !== undefined && logGroups.mayGive(caller.peer, origin)) return
      throw new RoostError('DENIED', `this node is not a replica for the jobs submitted at ${origin}`)
    })
  }
}
