import { resolveMemberId, RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { pastMs } from '../../lib/terminal/index.ts'
import { fetchNode, findJob } from '../client/index.ts'
import { isLabelName, JOB_STATES, LABEL_NAME_RULE } from '../protocol/index.ts'

/** The flags that select jobs. */
export interface JobFilters {
  /** Includes finished jobs. */
  readonly all?: true
  readonly state?: string
  readonly parent?: string
  readonly node?: string
  readonly member?: string
  readonly label?: readonly string[]
  readonly since?: string
}

/** Returns the query for `GET /jobs`. */
export async function jobQueryOf(context: CommandContext, options: JobFilters): Promise<URLSearchParams> {
  const query = new URLSearchParams({ reserved: 'false' })
  if (options.all) query.set('all', 'true')
  if (options.state !== undefined) query.set('state', states(options.state))
  if (options.label !== undefined) query.set('label', options.label.map(label).join(','))
  if (options.since !== undefined) query.set('sinceMs', String(pastMs('--since', options.since)))
  if (options.member !== undefined) query.set('user', await userIdOf(context, options.member))
  if (options.node !== undefined) query.set('node', (await fetchNode(context, options.node)).id)
  if (options.parent !== undefined) query.set('parent', (await findJob(context, options.parent)).id)
  return query
}

function states(text: string): string {
  const names = text.split(',').map((name) => name.trim())
  const unknown = names.find((name) => !(JOB_STATES as readonly string[]).includes(name))
  if (unknown !== undefined)
    throw new RoostError('USAGE', `--state ${unknown}: unknown state`, {
      hint: `use a comma-separated list of ${JOB_STATES.join(', ')}`,
    })
  return names.join(',')
}

function label(text: string): string {
  const equals = text.indexOf('=')
  const name = text.slice(0, Math.max(0, equals))
  if (!isLabelName(name))
    throw new RoostError('USAGE', `--label ${text}: expected name=value`, {
      hint: `a label name consists of ${LABEL_NAME_RULE}`,
    })
  return `${name}=${encodeURIComponent(text.slice(equals + 1))}`
}

/** Resolves the value of `--member`. For `me`, it signs a request that is never sent. */
export async function userIdOf(context: CommandContext, text: string): Promise<string> {
  return text === 'me' ? (await context.sign('job.list', {})).signer : resolveMemberId(context, text)
}
