import type { GridFiles, RecallProgress } from '../../../overlay/contract/index.ts'
import { BoundedMap, type PeerId } from '../../../overlay/index.ts'
import {
  isTransient,
  VerifiedSubmission,
  variantsOf,
  volumeInputsOf,
  type CommonPorts,
  type JobInputs,
  type KeyedJob,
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
export function jobInputs(
  files: GridFiles,
  { check, sealCipher }: Pick<CommonPorts, 'check' | 'sealCipher'>,
): JobInputs {
  const inputsOf = ({ statement, wraps }: KeyedJob) => {
    const verified = VerifiedSubmission.verify(statement, check, wraps)
    const { description, loans = [] } = verified.open(sealCipher) ?? {}
    if (!description) return []
    return volumeInputsOf(description).map(({ volume, path }) => ({
      volume,
      path,
      // An array asks for the files of all its elements at once, so that each bundle is fetched once.
      variants: description.array && variantsOf(path, description),
      lent: () =>
        files.borrow(
          verified.owner,
          loans.find((one) => one.volume === volume)!,
        ),
    }))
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
    async recall(job) {
      const { owner, statement } = job
      let isUnknown = false
      // Staging reports a path that is missing or closed, and a submission that is no longer valid.
      const fail = (thrown: unknown): undefined => void (isUnknown ||= isTransient(thrown))
      const pending: string[] = []
      for (const { volume, path, variants, lent } of (await Promise.resolve(job).then(inputsOf).catch(fail)) ?? [])
        try {
          const progress = await (variants
            ? lent().recall?.(path.slice(0, path.lastIndexOf('/', path.indexOf('{')) + 1), variants)
            : recallOnce(`${owner} ${volume}:${path}`, statement, () => lent().recall?.(path)))
          if (progress?.filesCount) pending.push([`${volume}:${path}`, progress.problem].filter(Boolean).join('; '))
        } catch (thrown) {
          fail(thrown)
        }
      return pending[0] ? { state: 'pending', detail: pending[0] } : { state: isUnknown ? 'unknown' : 'none' }
    },
    async find(job) {
      const inputs = inputsOf(job).slice(0, INPUTS_COUNT_MAX)
      const found = await Promise.all(inputs.map(({ lent, path }) => lent().storesOf(path)))
      const held = new Map<PeerId, number>()
      for (const stores of found) for (const [node, bytes] of stores) held.set(node, (held.get(node) ?? 0) + bytes)
      return held
    },
    async bring(job, node) {
      for (const { lent, path } of inputsOf(job).slice(0, INPUTS_COUNT_MAX)) await lent().bring(path, node)
    },
  }
}
