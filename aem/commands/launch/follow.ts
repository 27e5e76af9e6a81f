import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext, Output } from '../../../overlay/contract/index.ts'
import { elementCountOf, readDescription, type JobDescription } from '../../protocol/index.ts'
import { sendJobAction, shortId } from '../../client/index.ts'
import { prepareAttachment } from '../interactive/index.ts'
import {
  awaitBackups,
  bringBack,
  checkSweepOptions,
  reportEnd,
  sweepOutputOf,
  type SweepOptions,
  warnOfLikelyCauses,
  watchJob,
} from '../results/index.ts'
import type { ItemProgress } from './item-progress.ts'
import { JobLine } from './job-line.ts'
import { submitPlan, type Plan } from './plan.ts'

/** The status of a program that was ended by SIGPIPE. */
const EXIT_BROKEN_PIPE = 141
/** How much of a job's stderr is searched for the cause of a failure. */
const TAIL_BYTES_MAX = 8 * 1024
/** A signal that never aborts, for requests that must be sent after Ctrl-C. */
const NEVER = new AbortController().signal

/**
 * Submits a job, streams its output and exits with its status. The first Ctrl-C cancels the job and waits for it to
 * end; the second exits at once. The job is also cancelled if nothing reads its output any more.
 */
export async function runInForeground(context: CommandContext, plan: Plan, options: SweepOptions): Promise<void> {
  const description = readDescription(plan.raw)
  const { interactive, array, nodes, stage } = description
  checkSweepOptions(options, array !== undefined)
  const attachment = interactive && (await prepareAttachment(context, interactive, plan.page))
  using streams = new OutputGuard()
  const { id, leftOut } = await submitPlan(context, plan)
  const line = new JobLine(context, id, description)
  const progress = await progressOf(context, description, plan)
  const errors = new ErrorTail(progress?.output ?? line.output)
  const watching = { ...context, output: errors.output }
  const leaving = new AbortController()
  const stop = async (reason: string, note = `: ${reason}`): Promise<void> => {
    watching.output.progress(`cancelling job ${id}${note}`)
    // If the cancellation fails, the job might never end, so stop waiting for it.
    if (!(await cancel(watching, id, reason))) leaving.abort(reason)
  }
  whenAborted(context.signal, () => stop('interrupted at the terminal', '; press Ctrl-C again to exit without waiting'))
  whenAborted(streams.closed, () => stop(String(streams.closed.reason)))
  void attachment?.failed.then(stop)
  const isWorkedIn = interactive !== undefined && (interactive.terminal || interactive.ports.length > 0)
  const isShared = ((nodes > 1 && !description.tasks) || array !== undefined) && !interactive?.terminal
  const ended = await watchJob(watching, id, {
    ...(await sweepOutputOf(context, id, options)),
    label: options.label === true || (process.stdout.isTTY === true && isShared && !options.tag),
    isShared,
    items: plan.items,
    signal: leaving.signal,
    muted: streams.closed,
    async onEvent(event) {
      await line.handleEvent(event)
      attachment?.handleEvent(id, event)
      progress?.handleEvent(event)
    },
  })
    .catch((thrown: unknown) => {
      if (!leaving.signal.aborted || context.signal.aborted) throw thrown
      throw new RoostError('CONNECTION_LOST', `stopped following job ${id}: ${String(leaving.signal.reason)}`, {
        certain: false,
        hint: `check its state with \`roost show ${id}\``,
      })
    })
    .finally(() => {
      line.announce()
      attachment?.close()
      progress?.close()
    })
  const { state, exitCode, reason, readError } = ended
  if (state !== 'done') context.output.setQuiet?.(false)
  warnOfLikelyCauses(context, id, state, { exitCode, errors: errors.text })
  const [back] = await Promise.all([stage.here && bringBack(context, id), array && awaitBackups(context, id)])
  context.output.document({
    id,
    state,
    exitCode,
    reason,
    ...(leftOut && { leftOut }),
    ...back?.report,
    ...(progress && { failed: progress.failed }),
  })
  if (state !== 'done') await reportEnd(context, { id, description, errors: errors.text }, ended)
  if (isWorkedIn && !stage.here && state !== 'done' && attachment?.hasStarted)
    context.output.progress(`\`roost get ${shortId(id)} --all\` fetches the files that the job has written`)
  progress?.report(id)
  if (readError) context.output.progress(`${readError.message}; ${readError.hint}`, 'warning')
  const isIncomplete = back?.isComplete === false || readError !== undefined || attachment?.hasLostInput === true
  context.exit(streams.statusFor(ended) ?? (exitCode || Number(isIncomplete)))
}

/** Throws `USAGE` for options about output that the command will not print. */
export function refuseDetachedSweep({ detach, tag, keepOrder }: SweepOptions & { readonly detach?: true }): void {
  if (detach && (tag || keepOrder))
    throw new RoostError('USAGE', '--detach cannot be combined with --tag or --keep-order', {
      hint: 'give those to `roost logs`',
    })
}

async function progressOf(
  { output }: CommandContext,
  { array, wholeArray }: JobDescription,
  { items }: Plan,
): Promise<ItemProgress | undefined> {
  if (!array || !(items || wholeArray)) return undefined
  return new (await import('./item-progress.ts')).ItemProgress(output, elementCountOf(array), items)
}

function whenAborted(signal: AbortSignal, action: () => Promise<void>): void {
  if (signal.aborted) void action()
  else signal.addEventListener('abort', () => void action(), { once: true })
}

/** Returns whether the job's controller has the request, so that the job's end is worth waiting for. */
async function cancel(context: CommandContext, id: string, reason: string): Promise<boolean> {
  try {
    const { isStale } = await sendJobAction(context, 'cancel', { id, reason }, { signal: NEVER })
    if (isStale) context.output.progress(`this machine keeps the request until job ${id} has a controller again`)
    return !isStale
  } catch (thrown) {
    const error = asRoostError(thrown)
    context.output.progress(`job ${id} was not cancelled: ${error.message}; try \`roost cancel ${id}\``, 'warning')
    return false
  }
}

/** Keeps the end of what a job has printed on stderr. */
class ErrorTail {
  readonly output: Output
  #tail = Buffer.alloc(0)

  constructor(output: Output) {
    this.output = {
      ...output,
      write: (stream, bytes, author) => {
        if (stream === 'stderr')
          this.#tail = Buffer.concat([this.#tail, bytes.subarray(-TAIL_BYTES_MAX)]).subarray(-TAIL_BYTES_MAX)
        output.write(stream, bytes, author)
      },
    }
  }

  get text(): string {
    return this.#tail.toString()
  }
}

/** Notices when stdout or stderr can no longer be written, which would otherwise end the process at once. */
class OutputGuard {
  readonly #closed = new AbortController()
  #code: string | undefined

  constructor() {
    for (const stream of [process.stdout, process.stderr]) stream.on('error', this.#onError)
  }

  get closed(): AbortSignal {
    return this.#closed.signal
  }

  /** Returns the exit status that replaces the job's own, if any. */
  statusFor({ state }: { readonly state: string }): number | undefined {
    if (this.#code === 'EPIPE') return state === 'cancelled' ? EXIT_BROKEN_PIPE : undefined
    return this.closed.aborted ? 1 : undefined
  }

  [Symbol.dispose](): void {
    // A broken stream fails again when it is flushed at exit.
    if (!this.closed.aborted) for (const stream of [process.stdout, process.stderr]) stream.off('error', this.#onError)
  }

  readonly #onError = ({ code }: NodeJS.ErrnoException): void => {
    this.#code ??= code
    this.#closed.abort(code === 'EPIPE' ? 'its output is no longer read' : `its output cannot be written (${code})`)
  }
}
