import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { openFile, type BackEnd, type SandboxSource } from '../../execution/index.ts'
import {
  sandboxFileOf,
  VerifiedSubmission,
  type CheckStatement,
  type SandboxFile,
  type UnitId,
  ownsJobsOf,
} from '../../protocol/index.ts'
import { decodeStatement, encodeStatement } from '../http/index.ts'
import { fileAnswer, peerFile, type ControllerClient, type RemoteJobs, type WantedPart } from '../peers/index.ts'

export interface SandboxFilesDependencies {
  readonly self: PeerId
  readonly launcher: BackEnd
  readonly controllers: ControllerClient
  readonly remoteJobs: Pick<RemoteJobs, 'look'>
  readonly check: CheckStatement
}

/**
 * Transfers input files directly from the sandboxes of other jobs. A node serves a file to any peer that presents a
 * submission which names that file and is signed by the same owner.
 */
export class SandboxFiles {
  readonly #dependencies: SandboxFilesDependencies

  constructor(dependencies: SandboxFilesDependencies) {
    this.#dependencies = dependencies
  }

  readonly source: SandboxSource = ({ statement }, remote) => {
    const { self, controllers } = this.#dependencies
    const file = sandboxFileOf(remote.url)!
    const body = encodeStatement(statement!)
    return peerFile({ ...remote, label: remote.url }, async ({ headers, signal }) => {
      const { node, unitId } = await this.#find(file)
      if (node === self) return this.give(unitId, file.path, body, headers)
      const path = `/units/${unitId}/sandbox/${encodeURIComponent(file.path)}`
      return controllers.ask(node, path, { method: 'POST', body, headers, signal })
    })
  }

  /** Serves a sandbox file. Throws `DENIED` if the submission does not name the file or has a different owner. */
  async give(unitId: UnitId, path: string, statement: Uint8Array, part: WantedPart): Promise<Response> {
    const { launcher, check } = this.#dependencies
    const { work } = launcher.directoryOf(unitId)
    const order = launcher.orderOf(unitId)!
    const later = VerifiedSubmission.verify(decodeStatement(statement), check)
    const { submission } = later
    const isAsked = (submission.description.stage.from ?? []).some(({ url }) => {
      const asked = sandboxFileOf(url)
      return asked?.job === order.jobId && asked.unit === order.index && asked.path === path
    })
    if (!isAsked || !ownsJobsOf(later, order.owner))
      throw new RoostError(
        'DENIED',
        `a file in the sandbox of job ${order.jobId} is available only to its owner's jobs that name it`,
      )
    const handle = await openFile(work, path)
    if (!handle) throw new RoostError('RECORD_NOT_FOUND', `there is no file ${JSON.stringify(path)} in that sandbox`)
    return fileAnswer(handle, part)
  }

  /** Returns the node and unit id of the source unit's latest attempt. */
  async #find({ job: id, unit: index }: SandboxFile): Promise<{ readonly node: PeerId; readonly unitId: UnitId }> {
    const { units } = await this.#dependencies.remoteJobs.look(id)
    const { node, unitId } = units[index] ?? {}
    if (node === undefined || unitId === undefined)
      throw new RoostError('UNIT_NOT_FOUND', `unit ${index} of job ${id} does not exist or has not started`)
    return { node, unitId }
  }
}
