import type { GridFiles } from '../../../overlay/contract/index.ts'
import type { PeerId, Plain } from '../../../overlay/index.ts'
import { VerifiedSubmission, volumeInputsOf, type CheckStatement, type JobInputs } from '../../protocol/index.ts'

/** Maximum number of a job's volume inputs that are considered for data locality. */
const INPUTS_COUNT_MAX = 4

/** Returns the data locality port, which finds the nodes that store a job's inputs and copies inputs to a node. */
export function jobInputs(files: GridFiles, check: CheckStatement): JobInputs {
  const inputsOf = (statement: NonNullable<Plain>) => {
    const { owner, submission } = VerifiedSubmission.verify(statement, check)
    const { description, loans = [] } = submission
    return volumeInputsOf(description)
      .slice(0, INPUTS_COUNT_MAX)
      .map(({ volume, path }) => {
        const grant = loans.find((one) => one.volume === volume)!
        return { volume: files.borrow(owner, grant), path }
      })
  }
  return {
    async find(statement) {
      const found = await Promise.all(inputsOf(statement).map(({ volume, path }) => volume.storesOf(path)))
      const held = new Map<PeerId, number>()
      for (const stores of found) for (const [node, bytes] of stores) held.set(node, (held.get(node) ?? 0) + bytes)
      return held
    },
    async bring(statement, node) {
      for (const { volume, path } of inputsOf(statement)) await volume.bring(path, node)
    },
  }
}
