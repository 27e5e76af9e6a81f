import { basename, isAbsolute, normalize, sep } from 'node:path'
import { asRoostError, RoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { readDescription, volumePathOf } from '../../protocol/index.ts'
import {
  sendJobAction,
  submitDescription,
  warnIfUnderReplicated,
  withReservation,
  type InputSource,
} from '../client/index.ts'
import { watchJob } from '../results/index.ts'

export interface RunOptions {
  readonly where?: string
  readonly rank?: string
  readonly nodes?: number
  readonly spread?: string
  readonly pack?: string
  readonly array?: string
  readonly cores?: number
  readonly memory?: string
  readonly memoryLimit?: string
  readonly diskLimit?: string
  readonly time?: string
  readonly processes?: number
  readonly isolate?: true
  readonly network?: true
  readonly container?: string
  readonly retry?: number
  readonly retryCodes?: string
  readonly retryNodeLoss?: number
  readonly onNodeLoss?: string
  readonly priority?: number
  readonly queueTimeout?: string
  readonly checkpoint?: true
  readonly checkpointEvery?: string
  readonly reservation?: string
  readonly sample?: string
  readonly name?: string
  readonly in?: readonly string[]
  readonly out?: readonly string[]
  readonly to?: string
  readonly env?: readonly string[]
  readonly label?: true
}

/**
 * `roost run [options] -- CMD...`: streams the job's output and exits with its status. The first Ctrl-C cancels the job
 * and waits for it to end; the second exits at once.
 */
export async function run(context: CommandContext, words: readonly string[], options: RunOptions): Promise<void> {
  const inputs = (options.in ?? []).filter((file) => !volumePathOf(file)).map(inputSource)
  const described = descriptionFrom(words, options, inputs)
  readDescription(described)
  const raw = await withReservation(context, described)
  const submitted = await submitDescription(context, { raw, inputs })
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
  context.output.document({ id, state: ended.state, exitCode: ended.exitCode, reason: ended.reason })
  if (ended.state !== 'done') context.output.progress(`job ${id} ${ended.state}: ${ended.reason}`)
  context.exit(ended.exitCode)
}

/** Converts command-line options into a job description. Options that were not given are omitted. */
export function descriptionFrom(words: readonly string[], options: RunOptions, inputs: readonly InputSource[]): Plain {
  const { out = [], env = [] } = options
  const limits = {
    ...optionalField('time', options.time),
    ...optionalField('memory', options.memoryLimit),
    ...optionalField('disk', options.diskLimit),
    ...optionalField('processes', options.processes),
  }
  const retry = {
    ...optionalField('exit', options.retry, '--retry'),
    ...(options.retryCodes !== undefined && { codes: options.retryCodes.split(',').map(Number) }),
    ...optionalField('node-loss', options.retryNodeLoss, '--retry-node-loss'),
  }
  if (options.network && !options.isolate) throw new RoostError('USAGE', '--network requires --isolate')
  const remote = (options.in ?? []).flatMap((file) => {
    const { volume, path } = volumePathOf(file) ?? {}
    return volume === undefined ? [] : [[basename(path!) || volume, file] as const]
  })
  const names = remote.map(([name]) => name)
  const twice = names.find((name, index) => names.indexOf(name) !== index)
  if (twice !== undefined)
    throw new RoostError('USAGE', `two --in files are named ${twice}`, {
      hint: 'use a job file with `stage: { from: { NAME: SOURCE } }` to rename one',
    })
  const stage = {
    ...(inputs.length > 0 && { in: inputs.map(({ name }) => name) }),
    ...(remote.length > 0 && { from: Object.fromEntries(remote) }),
    ...(out.length > 0 && { out }),
    ...optionalField('to', options.to),
  }
  return {
    run: words.length === 1 ? words[0]! : words,
    ...optionalField('name', options.name),
    ...optionalField('where', options.where),
    ...optionalField('rank', options.rank),
    ...optionalField('nodes', options.nodes),
    ...optionalField('spread', options.spread),
    ...optionalField('pack', options.pack),
    ...optionalField('array', options.array),
    ...optionalField('cores', options.cores),
    ...optionalField('memory', options.memory),
    ...(options.isolate && { isolate: options.network ? { network: true } : true }),
    ...optionalField('container', options.container),
    ...(Object.keys(retry).length > 0 && { retry }),
    ...optionalField('on-node-loss', options.onNodeLoss),
    ...optionalField('priority', options.priority),
    ...optionalField('queue-timeout', options.queueTimeout),
    ...(options.checkpoint && { checkpoint: true }),
    ...(options.checkpointEvery !== undefined && { checkpoint: { every: options.checkpointEvery } }),
    ...optionalField('reservation', options.reservation),
    ...optionalField('sample', options.sample),
    ...(env.length > 0 && { env: Object.fromEntries(env.map(variable)) }),
    ...(Object.keys(limits).length > 0 && { limits }),
    ...(Object.keys(stage).length > 0 && { stage }),
  }
}

function optionalField(
  name: string,
  value: string | number | undefined,
  flag = `--${name}`,
): Readonly<Record<string, string | number>> {
  if (value === undefined) return {}
  if (Number.isNaN(value)) throw new RoostError('USAGE', `${flag} must be a whole number`)
  return { [name]: value }
}

function variable(text: string): [string, string] {
  const equals = text.indexOf('=')
  if (equals < 1) throw new RoostError('USAGE', `--env ${text}: expected name=value`)
  return [text.slice(0, equals), text.slice(equals + 1)]
}

/**
 * Chooses an input's name in the sandbox: its relative path if it is below the working directory, otherwise its base
 * name.
 */
function inputSource(file: string): InputSource {
  const path = normalize(file)
  const isBelow = !isAbsolute(path) && path.split(sep)[0] !== '..'
  return { file, name: isBelow ? path.split(sep).join('/') : basename(path) }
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
