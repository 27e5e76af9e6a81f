import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { readDescription, type JobFields } from '../../protocol/index.ts'
import { sendJobAction, submitDescription, warnIfUnderReplicated, withReservation } from '../client/index.ts'
import { jobFieldsOf, localInputs, type JobOptions } from '../job-options.ts'
import { awaitBackups, bringBack, watchJob } from '../results/index.ts'

export interface RunOptions extends JobOptions {
  readonly label?: true
}

/**
 * `roost run [options] -- CMD...`: streams the job's output and exits with its status. The first Ctrl-C cancels the job
 * and waits for it to end; the second exits at once.
 */
export async function run(context: CommandContext, words: readonly string[], options: RunOptions): Promise<void> {
  const inputs = localInputs(options)
  const described = descriptionFrom(words, options)
  const { stage, array } = readDescription(described)
  const raw = await withReservation(context, described)
  const submitted = await submitDescription(context, { raw, yes: options.yes, inputs })
  const { id } = submitted
  warnIfUnderReplicated(context, submitted)
  context.output.progress(`job ${id}`)
  const leaving = new AbortController()
  const onInterrupt = async (): Promise<void> => {
    // If the cancellation fails, the job might never end, so stop waiting for it.
    if (!(await cancelAfterInterrupt(context, id))) leaving.abort()
  }
  context.signal.addEventListener('abort', () => void onInterrupt(), { once: true })
  const ended = await watchJob(context, id, {
    label:
      options.label === true ||
      (process.stdout.isTTY === true && ((options.nodes ?? 1) > 1 || options.array !== undefined)),
    signal: leaving.signal,
  })
  const [back] = await Promise.all([stage.here && bringBack(context, id), array && awaitBackups(context, id)])
  context.output.document({ id, state: ended.state, exitCode: ended.exitCode, reason: ended.reason, ...back?.report })
  if (ended.state !== 'done') context.output.progress(`job ${id} ${ended.state}: ${ended.reason}`)
  context.exit(ended.exitCode || Number(back?.isComplete === false))
}

/** Converts command-line options into a job description. Options that were not given are omitted. */
export function descriptionFrom(words: readonly string[], options: RunOptions): JobFields {
  return { run: words.length === 1 ? words[0]! : words, ...jobFieldsOf(options) }
}

async function cancelAfterInterrupt(context: CommandContext, id: string): Promise<boolean> {
  context.output.progress(`cancelling job ${id}; press Ctrl-C again to exit without waiting`)
  try {
    await sendJobAction(context, 'cancel', { id, reason: 'interrupted at the terminal' }, { signal: NEVER })
    return true
  } catch (thrown) {
    const error = asRoostError(thrown)
    context.output.progress(`job ${id} was not cancelled: ${error.message}; try \`roost cancel ${id}\``, 'warning')
    return false
  }
}

/** A signal that never aborts, for requests that must be sent after Ctrl-C. */
const NEVER = new AbortController().signal
