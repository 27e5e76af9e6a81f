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

interface Asked {
  readonly atMs: number
  readonly statement: unknown
  readonly reply: Promise<RecallProgress | undefined>
}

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
  const recalls = new BoundedMap<string, Asked>(RECALLS_COUNT_MAX)
  const recallOnce = async (key: string, statement: unknown, ask: () => Promise<RecallProgress> | undefined) => {
    const known = recalls.get(key)
    if (known && performance.now() - known.atMs < RECALL_MS) {
      const progress = await known.reply
      // A file may have been freed between an earlier job's question and this job's submission.
      if (progress?.filesCount || known.statement === statement) return progress
    }
    const reply = Promise.resolve(ask())
    recalls.set(key, { atMs: performance.now(), statement, reply })
    return reply
  }
  return {
    async recall(statement, paths) {
      let isUnknown = false
      const pending: string[] = []
      let grants: ReturnType<typeof VerifiedSubmission.verify> | undefined
      for (const { volume, path, variants } of paths)
        try {
          grants ??= VerifiedSubmission.verify(statement, check)
          const { owner, submission } = grants
          const grant = submission.loans!.find((one) => one.volume === volume)!
          const lent = () => files.borrow(owner, grant)
          const progress = await (variants
            ? lent().recall?.(path.slice(0, path.lastIndexOf('/', path.indexOf('{')) + 1), variants)
            : recallOnce(`${owner} ${volume}:${path}`, statement, () => lent().recall?.(path)))
          if (progress?.filesCount) pending.push([`${volume}:${path}`, progress.problem].filter(Boolean).join('; '))
        } catch (thrown) {
          // Staging reports a path that is missing or closed.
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
