import { setTimeout as pause } from 'node:timers/promises'
import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { JobId, JobView } from '../../protocol/index.ts'
import { boundedJson, formOf, JOB_BYTES_MAX, readForm, type Submitted } from '../http/index.ts'
import type { ApiDependencies, Asking } from './context.ts'
import { copyInputs, submitJob, type SubmitDependencies } from './submission.ts'

/** Who controls the jobs of this node may change while one is submitted: for so long it is tried again, with a pause. */
const HOLDER_MS_MAX = 60_000
const HOLDER_GAP_MS = 250
/** How long one who controls them may take to answer: it writes the job to several disks. */
const HOLDER_ASK_MS = 15_000
/** It changed hands at this very moment, or who controls them is gone, or says nothing. The same statement again is the same job. */
const AGAIN_CODES: ReadonlySet<string> = new Set([
  'CONTROLLER_SUPERSEDED',
  'PEER_UNREACHABLE',
  'CONNECTION_LOST',
  'CALL_TIMEOUT',
  'CANCELLED',
])

const NO_MAIL = 'this node sends no mail: docs/configuration.md says how it does, under `plugins.aem.mail`'

type Dependencies = SubmitDependencies & Pick<ApiDependencies, 'sendsMail'>

/** Receives submissions, and forwards them if another node leads the job log. */
export class SubmitApi {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** A job that is submitted here while another node controls this one's jobs is handed on to it. */
  async submit(request: Request, { caller, signal }: Asking): Promise<Submitted> {
    const { boards, self, controllers, sendsMail } = this.#dependencies
    const form = await readForm(request)
    const submitted = ({ id, description }: Pick<JobView, 'id'> & Partial<JobView>, home = self): Submitted => ({
      id,
      copies: boards.copiesOf(home),
      copiesWanted: boards.copiesWanted,
      ...(description?.notify?.mail !== undefined && !sendsMail && { lacks: NO_MAIL }),
    })
    if (caller.via === 'peer') {
      this.#requireHeld(caller.peer)
      const view = await submitJob(form, this.#dependencies)
      return submitted(view, view.controller)
    }
    const late = AbortSignal.timeout(HOLDER_MS_MAX)
    for (;;)
      try {
        const holder = await boards.ownHolder()
        if (holder === self) return submitted(await submitJob(form, this.#dependencies))
        const init = { method: 'POST', body: formOf(form) }
        const inTime = AbortSignal.any([signal, AbortSignal.timeout(HOLDER_ASK_MS)])
        const response = await controllers.ask(holder, '/jobs', { ...init, signal: inTime })
        return submitted((await boundedJson(response, JOB_BYTES_MAX)) as { id: JobId })
      } catch (thrown) {
        const { code, certain } = asRoostError(thrown)
        const isWorthAnother = AGAIN_CODES.has(code) || (code === 'GROUP_UNREACHABLE' && !certain)
        if (late.aborted || signal.aborted || !isWorthAnother) throw thrown
        await pause(HOLDER_GAP_MS, undefined, { signal })
      }
  }

  /** A home that asks whom it takes for the holder of its board may be wrong for a moment. */
  #requireHeld(home: PeerId | undefined): void {
    const { boards, service, self } = this.#dependencies
    if (home === undefined || !boards.holdersOf(home).includes(self)) return
    if (!service.tenures.some((tenure) => tenure.home === home))
      throw new RoostError('CONTROLLER_SUPERSEDED', `the jobs of ${home} are not controlled here any more`)
  }

  /** Keeps a copy of a job's input files, for a home whose board this node keeps. */
  async copy(request: Request, { caller }: Asking): Promise<void> {
    const { boards } = this.#dependencies
    const { statement, files } = await readForm(request)
    await copyInputs({ statement, files }, this.#dependencies, (home) => {
      if (caller.peer !== undefined && boards.mayGive(caller.peer, home)) return
      throw new RoostError('DENIED', `no copies of the jobs of ${home} are kept here`)
    })
  }
}
