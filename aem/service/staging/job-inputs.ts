import type { GridFiles, RecallProgress } from '../../../overlay/contract/index.ts'
import { BoundedMap, type PeerId, type Plain } from '../../../overlay/index.ts'
import {
  isTransient,
  VerifiedSubmission,
  volumeInputsOf,
  type CheckStatement,
  type JobInputs,
} from '../../protocol/index.ts'

/** Maximum number of a job's volume inputs that are considered for data locality. */
const INPUTS_COUNT_MAX = 4
/** How long the jobs with the same input share one answer about its recall, and for how many inputs. */
const RECALL_MS = 1_000
const RECALLS_COUNT_MAX = 1_000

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
  const recalls = new BoundedMap<
    string,
    { readonly atMs: number; readonly asked: Promise<RecallProgress | undefined> }
  >(RECALLS_COUNT_MAX)
  const recallOnce = (key: string, ask: () => Promise<RecallProgress> | undefined) => {
    const [known, atMs] = [recalls.get(key), performance.now()]
    if (known && atMs - known.atMs < RECALL_MS) return known.asked
    const asked = Promise.resolve(ask())
    recalls.set(key, { atMs, asked })
    return asked
  }
  return {
    async recall(statement, paths) {
      let isUnknown = false
      const pending: string[] = []
      let grants: ReturnType<typeof VerifiedSubmission.verify> | undefined
      for (const { volume, path } of paths)
        try {
          grants ??= VerifiedSubmission.verify(statement, check)
          const { owner, submission } = grants
          const grant = submission.loans!.find((one) => one.volume === volume)!
          const progress = await recallOnce(`${owner} ${volume}:${path}`, () =>
            files.borrow(owner, grant).recall?.(path),
          )
          if (progress?.filesCount) pending.push([`${volume}:${path}`, progress.problem].filter(Boolean).join('; '))
        } catch (thrown) {
          // Staging reports a path that is missing or closed. An older catalog, which rejects the query, has no archives.
          isUnknown ||= isTransient(thrown)
        }
      return pending[0] ? { state: 'pending', detail: pending[0] } : { state: isUnknown ? 'unknown' : 'none' }
    },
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
