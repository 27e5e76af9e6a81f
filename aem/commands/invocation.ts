import { closeSync, globSync, openSync, readSync, realpathSync, statSync, type Stats } from 'node:fs'
import { hostname, userInfo } from 'node:os'
import { RoostError, type Attributes } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import type { Invocation } from '../description/index.ts'
import { isFinal } from '../protocol/index.ts'
import type { JobList } from '../service/index.ts'
import { withoutSlurmCommands } from '../slurm/index.ts'
import { requestJson, unreadable, fetchQueues, withMappings } from '../client/index.ts'

/** The size limit for a host list or a file of variables. */
const SIDE_FILE_BYTES_MAX = 1024 * 1024
const STICKY_BIT = 0o1000

/**
 * Parses a job file, by default in this process's directory and environment. If the result depends on the grid's
 * nodes, its queues, the site's mappings or the user's jobs, fetches them and parses it again.
 */
export function withInvocation<Result>(
  context: CommandContext,
  parse: (invocation: Invocation) => Result,
  invocation: Invocation = currentInvocation(),
): Promise<Result> {
  return withMappings(context, (mappings) => parseForGrid(context, parse, { ...invocation, ...mappings }))
}

async function parseForGrid<Result>(
  context: CommandContext,
  parse: (invocation: Invocation) => Result,
  invocation: Invocation,
): Promise<Result> {
  let needsNodes = false
  let needsJobs = false
  let needsQueues = false
  const first = parse({
    ...invocation,
    jobs: () => void (needsJobs = true),
    queues: () => void (needsQueues = true),
    nodes: () => {
      needsNodes = true
      return []
    },
  })
  if (!needsNodes && !needsJobs && !needsQueues) return first
  const answer = needsNodes
    ? await requestJson<{ nodes: Attributes[] }>(context, '/offers').catch(() => undefined)
    : undefined
  if (needsNodes && !answer)
    context.output.progress("cannot look up the nodes' sizes, so the job uses as few nodes as it can", 'warning')
  const jobs = needsJobs ? await ownJobs(context).catch(ignoreNoDaemon) : undefined
  const queues = needsQueues ? await fetchQueues(context).catch(ignoreNoDaemon) : undefined
  return parse({ ...invocation, nodes: () => answer?.nodes ?? [], jobs: () => jobs, queues: () => queues })
}

async function ownJobs(context: CommandContext): Promise<ReturnType<NonNullable<Invocation['jobs']>>> {
  const { signer } = await context.sign('job.list', {})
  const { jobs } = await requestJson<JobList>(context, `/jobs?all=true&reserved=false&user=${signer}`)
  return jobs.map(({ id, name, state }) => ({ id, name, hasEnded: isFinal(state) }))
}

/** Returns undefined if no daemon runs, which only a dry run gets past. */
function ignoreNoDaemon(thrown: unknown): undefined {
  if (thrown instanceof RoostError && ['DAEMON_UNREACHABLE', 'NOT_MEMBER'].includes(thrown.code)) return undefined
  throw thrown
}

function currentInvocation(): Invocation {
  const directory = process.cwd()
  const { PWD: logical = directory, ...env } = process.env
  // On a Slurm back end, these commands would hide the cluster's srun from the job.
  if (env['PATH']) env['PATH'] = withoutSlurmCommands(env['PATH'])
  // A pipe can be read only once, and the script may be parsed twice.
  const texts = new Map<string, string>()
  return {
    directory,
    env: { ...env, PWD: statOf(logical) && realpathSync(logical) === directory ? logical : directory },
    user: userName(),
    host: hostname(),
    nowMs: Date.now(),
    files: {
      read: (path) => texts.get(path) ?? texts.set(path, readSideFile(path)).get(path)!,
      isFile: (path) => statOf(path)?.isFile() === true,
      isDirectory: (path) => statOf(path)?.isDirectory() === true,
      match: (pattern) => globSync(pattern).toSorted(),
      isOwnDirectory: (path) => {
        const stats = statOf(path)
        return (
          stats?.isDirectory() === true &&
          stats.uid === process.getuid?.() &&
          !(stats.mode & STICKY_BIT) &&
          path !== '/'
        )
      },
    },
  }
}

/** Returns the name of the local account. */
export function userName(): string {
  try {
    return userInfo().username
  } catch {
    // The user id has no entry in the password file, as in many containers.
    return process.env['USER'] ?? 'user'
  }
}

function statOf(path: string): Stats | undefined {
  try {
    return statSync(path)
  } catch {
    return undefined
  }
}

function readSideFile(path: string): string {
  const buffer = Buffer.alloc(SIDE_FILE_BYTES_MAX + 1)
  let length = 0
  let descriptor: number | undefined
  try {
    descriptor = openSync(path, 'r')
    for (let count = 1; count > 0; length += count) count = readSync(descriptor, buffer.subarray(length))
  } catch (thrown) {
    unreadable(path)(thrown as NodeJS.ErrnoException)
  } finally {
    if (descriptor !== undefined) closeSync(descriptor)
  }
  if (length > SIDE_FILE_BYTES_MAX)
    throw new RoostError('FILE_UNREADABLE', `${path} has over ${SIDE_FILE_BYTES_MAX} bytes`)
  return new TextDecoder().decode(buffer.subarray(0, length))
}
