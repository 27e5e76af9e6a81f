import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { countUnits, CUSTODY_REPORTS_MAX, UNIT_SET_COUNT_MAX } from '../model/index.ts'
import type { CustodyOrder, CustodyReport, JobReply } from '../model/index.ts'
import { isStopping, type JobContext, type ResultStore } from '../ports/index.ts'

/** The most receipts in one request, which keeps it below the size limit of a message. */
const RECEIPTS_COUNT_MAX = 512

interface Batch {
  readonly reports: CustodyReport[]
  unitsCount: number
  receiptsCount: number
  readonly reply: Promise<JobReply>
}

/** Sends a holder's reports to the controllers of their jobs. Reports that are made together share a request. */
export class ReportSender {
  readonly #context: JobContext
  readonly #store: Pick<ResultStore, 'findController'>
  readonly #filling = new Map<PeerId, Batch>()

  constructor(context: JobContext, store: Pick<ResultStore, 'findController'>) {
    this.#context = context
    this.#store = store
  }

  /** Returns the answer to a report, and who gave it. `likely` is asked before the controller is searched for. */
  send(report: CustodyReport, likely?: PeerId): Promise<{ orders: readonly CustodyOrder[]; controller: PeerId }> {
    return this.atController(report.jobId, likely, async (controller) => {
      const batch = this.#batchFor(controller, report)
      const at = batch.reports.push(report) - 1
      const reply = await batch.reply
      const { orders, failure = 'it gave no answer' } = (reply.type === 'custody' && reply.answers[at]) || {}
      if (!orders) throw new RoostError('GROUP_UNREACHABLE', `the log of the job is unavailable: ${failure}`)
      return { orders, controller }
    })
  }

  async atController<Result>(
    jobId: string,
    likely: PeerId | undefined,
    ask: (controller: PeerId) => Promise<Result>,
  ): Promise<Result> {
    try {
      if (likely !== undefined) return await ask(likely)
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
    }
    return ask(await this.#store.findController(jobId))
  }

  #batchFor(controller: PeerId, { units, chain = [] }: CustodyReport): Batch {
    const open = this.#filling.get(controller)
    const fits =
      open !== undefined &&
      open.reports.length < CUSTODY_REPORTS_MAX &&
      open.unitsCount + countUnits(units) <= UNIT_SET_COUNT_MAX &&
      open.receiptsCount + chain.length <= RECEIPTS_COUNT_MAX
    const batch = fits ? open : this.#begin(controller)
    batch.unitsCount += countUnits(units)
    batch.receiptsCount += chain.length
    return batch
  }

  #begin(controller: PeerId): Batch {
    const reports: CustodyReport[] = []
    const reply = this.#context.sleep(0).then(() => {
      if (this.#filling.get(controller)?.reports === reports) this.#filling.delete(controller)
      return this.#context.ask(controller, { type: 'custody', reports })
    })
    const batch = { reports, unitsCount: 0, receiptsCount: 0, reply }
    this.#filling.set(controller, batch)
    return batch
  }
}
