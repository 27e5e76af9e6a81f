import { randomBytes } from 'node:crypto'
import { resolve } from 'node:path'
import { addAbortSignal } from 'node:stream'
import { RoostError } from '../../../../overlay/index.ts'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { inLocalTime } from '../../../../lib/terminal/index.ts'
import { quote } from '../../../description/index.ts'
import { isFinal } from '../../../protocol/index.ts'
import type { Job } from '../../../service/index.ts'
import { findJob, jobEnd, pause, shortId, showJob } from '../../../client/index.ts'
import { exec } from '../exec.ts'
import { warnIfWorkStaysBehind } from '../moved-work.ts'
import { loginCommand, SshServer } from './server.ts'
import { Transport } from './transport.ts'

/** The prefix of the host names that stand for jobs. */
const HOST_PREFIX = 'roost-'
/** The variables that select a daemon and a user. An editor starts ssh without the shell's environment. */
const LOCATION_VARIABLES = [
  'ROOST_CONFIG_DIR',
  'ROOST_DATA',
  'ROOST_DEV_DIR',
  'XDG_CONFIG_HOME',
  'XDG_DATA_HOME',
  'XDG_STATE_HOME',
]

export interface SshOptions extends DaemonFlags {
  readonly unit?: number
  readonly printConfig?: true
}

/** The host key's name in the keyring. No volume can have this name. */
const HOST_KEY = '_ssh-host'
const QUEUE_POLL_MS = 1_000
/** How long sessions get to deliver their last output after the job has ended. */
const DRAIN_MS = 2_000

/**
 * `roost ssh [JOB] [COMMAND...]`: speaks SSH on standard input and output, as a ProxyCommand. At a terminal, or with a
 * command, it runs a shell itself.
 */
export async function ssh(
  context: CommandContext,
  host: string | undefined,
  words: readonly string[],
  options: SshOptions,
): Promise<void> {
  const { output } = context
  const { unit = 0 } = options
  if (Number.isNaN(unit)) throw new RoostError('USAGE', '--unit must be a unit index, counted from 0')
  const name = host?.replace(HOST_PREFIX, '').replace(/^last(?=_|$)/, '@last')
  if (name === undefined || options.printConfig || (output.json && words.length === 0)) {
    const alias = HOST_PREFIX + (name === undefined ? '*' : shortId((await findJob(context, name)).id))
    const config = sshConfig(alias, options)
    output.document({ host: alias, config })
    output.line(config)
    return output.progress(
      `with this in ~/.ssh/config, ssh, scp and VS Code can connect to ${alias.replace('*', 'JOB')}`,
    )
  }
  const job = await runningJob(context, name, unit)
  if (words.length === 0 && !process.stdin.isTTY) return proxy(context, job, unit)
  if (words.length === 0)
    output.progress(`for ssh, scp and VS Code, run \`roost ssh --print-config ${shortId(job.id)} >> ~/.ssh/config\``)
  const command = loginCommand(job.description?.workdir ?? '', words.join(' ') || undefined)
  return exec(context, job.id, command, { unit, terminal: true })
}

/** Returns one of the user's jobs once its unit has started. */
async function runningJob(context: CommandContext, name: string, unit: number): Promise<Job> {
  let job = await showJob(context, name)
  const id = shortId(job.id)
  if (!job.description) throw new RoostError('DENIED', `only its owner may connect to job ${id}`)
  if (job.array) throw new RoostError('USAGE', `job ${id} is an array`, { hint: `name one element, as in ${id}_1` })
  for (let isFirst = true; !isFinal(job.state); isFirst = false) {
    const found = job.units[unit]
    if (!found) throw new RoostError('UNIT_NOT_FOUND', `job ${id} has no unit ${unit}`)
    if (found.startedAtMs !== undefined) return job
    if (isFirst) context.output.progress(`waiting for job ${id} to start: ${inLocalTime(job.reason)}`)
    await pause(QUEUE_POLL_MS, context.signal)
    job = await showJob(context, job.id)
  }
  throw hasEnded(job)
}

async function proxy(context: CommandContext, job: Job, unit: number): Promise<void> {
  // ssh shows what its ProxyCommand writes to stderr.
  warnIfWorkStaysBehind(context.output, job)
  const leaving = new AbortController()
  const signal = AbortSignal.any([context.signal, leaving.signal])
  const transport = new Transport(await hostKey(context), (bytes) => context.output.write('stdout', bytes))
  const server = new SshServer(transport, { context, id: job.id, unit, signal }, job.description?.workdir ?? '')
  jobEnd({ ...context, signal }, job)
    .then(({ state }) => setTimeout(() => leaving.abort(hasEnded({ ...job, state })), DRAIN_MS))
    // If the daemon is unreachable, each session reports that itself.
    .catch(() => undefined)
  try {
    for await (const message of transport.messages(addAbortSignal(signal, process.stdin))) server.receive(message)
  } catch (thrown) {
    if (!context.signal.aborted) throw leaving.signal.reason ?? thrown
  } finally {
    leaving.abort()
  }
}

/** Returns a host key that stays the same, so that ssh does not warn if it checks known hosts. */
async function hostKey({ keys }: CommandContext): Promise<Uint8Array> {
  const fresh = randomBytes(32)
  // This fails if the key exists. If it cannot be stored, the fresh one serves for this connection.
  await keys.add(HOST_KEY, fresh).catch(() => undefined)
  return (await keys.get(HOST_KEY)) ?? fresh
}

function hasEnded({ id, state }: Job): RoostError {
  return new RoostError('CONFLICT', `job ${shortId(id)} has ended (${state})`, {
    hint: 'start a job to work in, for example with `roost run --time 8h -- sleep infinity`',
  })
}

/** The global flags that select a daemon. */
interface DaemonFlags {
  readonly data?: string
  readonly config?: string
  readonly context?: string
}

/** Returns an ssh_config(5) entry that reaches `host`, which may be a pattern, through this installation of roost. */
function sshConfig(host: string, { data, config, context, unit }: DaemonFlags & { readonly unit?: number }): string {
  const variables = LOCATION_VARIABLES.flatMap((name) => {
    const path = process.env[name]
    return path ? [`${name}=${resolve(path)}`] : []
  })
  if (process.env['ROOST_CONTEXT']) variables.push(`ROOST_CONTEXT=${process.env['ROOST_CONTEXT']}`)
  const words = [
    ...(variables.length > 0 ? ['env', ...variables] : []),
    ...process.argv.slice(0, 2),
    ...(data === undefined ? [] : ['--data', resolve(data)]),
    ...(config === undefined ? [] : ['--config', resolve(config)]),
    ...(context === undefined ? [] : ['--context', context]),
    'ssh',
    ...(unit === undefined ? [] : ['--unit', String(unit)]),
  ]
  return [
    `Host ${host}`,
    `  ProxyCommand ${words.map(quote).join(' ').replaceAll('%', '%%')} %h`,
    '  # ssh talks only to the local roost process, which authenticates both you and the node.',
    '  StrictHostKeyChecking no',
    '  UserKnownHostsFile /dev/null',
    '  LogLevel ERROR',
  ].join('\n')
}
