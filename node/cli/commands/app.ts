import type { Fetch } from '../../../overlay/contract/index.ts'
import {
  accessNames,
  EVERYONE,
  APPLICATION_NAME_PATTERN,
  APPLICATION_TTL_MS_DEFAULT,
  INSTANCE_DEFAULT,
  PUBLISH_ACTION,
  UNPUBLISH_ACTION,
  RoostError,
  findUnknownNames,
  functionNames,
  parseExpression,
  unknownNameText,
  publicationBody,
  type AttributeValue,
  type Plain,
  loadMemberNames,
  type MemberNames,
} from '../../../overlay/index.ts'
import { noteOwnService, parseCount, unitDurationFlagMs } from '../../../lib/terminal/index.ts'
import { parseLabel } from '../../config/index.ts'
import type {
  ApplicationReport,
  FindApplicationsReply,
  FindApplicationsRequest,
  PublishRequest,
  Status,
} from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { checkExpression } from '../expression.ts'
import { send } from '../request.ts'
import type { Session } from '../session.ts'
import { shortIds } from '../short-id.ts'
import { localOwnerId } from './app-owner.ts'
import { fetchNodeNames } from './nodes.ts'

const COUNT_MAX = 10_000

/** `roost app publish NAME`: publishes an application, signed by the user if the user is a member. */
export async function publishApplication(session: Session, [name]: readonly string[], flags: Flags): Promise<void> {
  const ports = listOf(flags['port']).map((text) => parseCount(text, '--port', { min: 1, max: 65_535 }))
  const endpoints = [...ports.map((port) => `tcp://127.0.0.1:${port}`), ...listOf(flags['endpoint']).map(endpointOf)]
  if (endpoints.length === 0)
    throw new RoostError('USAGE', 'an application needs at least one endpoint', {
      hint: 'use --port 8080 or --endpoint http://host:80',
    })
  const attributes: Record<string, AttributeValue> = {}
  for (const label of listOf(flags['attribute'])) {
    const { name: key, value } = parseLabel(label)
    attributes[key] = value
  }
  const ttlMs =
    flags['ttl'] === undefined ? APPLICATION_TTL_MS_DEFAULT : unitDurationFlagMs('--ttl', String(flags['ttl']))
  const allow = listOf(flags['allow']).flatMap((names) => names.split(',').map((one) => one.trim()))
  const request = { name: name!, endpoints, attributes, ttlMs, allow } as PublishRequest
  const signed = unitSocketPath(session) ? {} : await signedAs(session, request)
  const published = await send<ApplicationReport>(await connectToDaemon(session), 'POST', '/applications', {
    ...request,
    ...signed,
  })
  if (!unitSocketPath(session)) noteOwnService(session, name!)
  session.output.document(published)
  session.output.progress(`published ${name}; remove it with \`roost app rm ${name}\``)
  session.output.progress(await audienceText(session, published))
}

async function audienceText(session: Session, { owner, publisher, allow }: ApplicationReport): Promise<string> {
  const you = owner === publisher ? "this machine's user" : 'you'
  if (!allow) return `only ${you} can connect; to let others, repeat this with --allow MEMBER, GROUP or everyone`
  if (allow.includes(EVERYONE)) return 'everyone in the grid can connect'
  return `${you} and ${accessNames(allow, (await loadMemberNames(session)).short).join(', ')} can connect`
}

/** Implements `roost app find EXPR`. */
export async function findApplications(session: Session, [where]: readonly string[], flags: Flags): Promise<void> {
  if (where !== undefined) checkExpression(where, { functions: functionNames() })
  const request: FindApplicationsRequest = {
    where,
    count: parseCount(String(flags['count']), '--count', { min: 1, max: COUNT_MAX }),
    timeoutMs: Math.min(unitDurationFlagMs('--timeout', String(flags['timeout'])), 60_000),
  }
  const reply = await send<FindApplicationsReply>(await connectToDaemon(session), 'POST', '/applications/find', request)
  session.output.document(reply)
  const sorted = reply.applications.toSorted((one, other) => (one.name < other.name ? -1 : 1))
  const own = session.output.json || unitSocketPath(session) !== undefined ? undefined : await localOwnerId(session)
  const names = own === undefined ? new Map<string, string>() : await fetchNodeNames(session)
  const members = await loadMemberNames(session)
  session.output.table(rowsOf(sorted, own, names, members), [
    'name',
    'owner',
    'node',
    'instance',
    'endpoints',
    'attributes',
  ])
  if (sorted.length === 0 && !reply.isComplete)
    throw new RoostError('PEER_UNREACHABLE', 'no application found, but part of the directory did not answer in time', {
      hint: 'raise --timeout, or see `roost nodes` for machines that are down',
    })
  if (sorted.length === 0) session.output.progress(nothingFound(where))
  if (!reply.isComplete) session.output.progress('there may be more results; increase --count or --timeout', 'warning')
  else if (where !== undefined && !APPLICATION_NAME_PATTERN.test(where)) await warnOfUnknownNames(session, where, reply)
}

/** Warns about the attributes in a query that no application has published. */
async function warnOfUnknownNames(session: Session, where: string, found: FindApplicationsReply): Promise<void> {
  const daemon = await connectToDaemon(session)
  const unknown = await findUnknownNames(
    parseExpression(where),
    {
      list: () => found.applications,
      async find(query, limits) {
        const reply = await send<FindApplicationsReply>(daemon, 'POST', '/applications/find', { ...query, ...limits })
        return { candidates: reply.applications }
      },
    },
    { names: ['Name', 'Owner', 'Node', 'Job', 'Member'], isClosed: true },
  )
  for (const one of unknown) session.output.progress(unknownNameText(one, 'no application'), 'warning')
}

/**
 * Describes an empty result. A bare name parses as an attribute reference, so the message shows how to search by name.
 */
function nothingFound(where = 'true'): string {
  const isName = where !== 'true' && APPLICATION_NAME_PATTERN.test(where)
  const hint = isName ? `; to search by name, use \`roost app find 'Name == "${where}"'\`` : ''
  return `no published application matches${hint}`
}

/** Implements `roost app rm NAME`. */
export async function removeApplication(session: Session, [name]: readonly string[], flags: Flags): Promise<void> {
  if (typeof flags['node'] === 'string') return removeElsewhere(session, name!, flags['node'])
  const { fetch } = await connectToDaemon(session)
  const response = await fetch(`/applications/${encodeURIComponent(name!)}`, { method: 'DELETE' })
  session.output.document(await response.json())
  session.output.progress(`unpublished ${name} from this machine`)
}

async function removeElsewhere(session: Session, name: string, where: string): Promise<void> {
  const { encode } = await import('../../codec/index.ts')
  const node = (await (await session.fetch(`/nodes/${encodeURIComponent(where)}`)).json()) as Pick<
    Status,
    'id' | 'name'
  >
  const signed = await session.sign(UNPUBLISH_ACTION, { node: node.id, name })
  const body = encode(signed as unknown as Plain) as Uint8Array<ArrayBuffer>
  session.output.document(await (await session.fetch('/applications/removals', { method: 'POST', body })).json())
  session.output.progress(`unpublished ${name} from ${node.name}`)
}

/** Returns the values of a repeatable flag. */
function listOf(flag: Flags[string] | readonly string[]): readonly string[] {
  if (flag === undefined || flag === true) return []
  return typeof flag === 'string' ? [flag] : flag
}

/** Adds `tcp://` to an endpoint that has no scheme. */
function endpointOf(text: string): string {
  return text.includes('://') ? text : `tcp://${text}`
}

/** Signs a publication as the user. For a non-member it stays unsigned, and is published in the node's name. */
async function signedAs(session: Session, request: PublishRequest): Promise<{ readonly statement?: string }> {
  const { id } = (await (await session.fetch('/status')).json()) as Status
  const { name, endpoints, attributes, ttlMs } = request
  const body = publicationBody(id, { name, instance: INSTANCE_DEFAULT, endpoints, attributes, ttlMs })
  try {
    const { encode } = await import('../../codec/index.ts')
    const signed = await session.sign(PUBLISH_ACTION, body)
    return { statement: Buffer.from(encode(signed as unknown as Plain)).toString('base64') }
  } catch (thrown) {
    if (thrown instanceof RoostError && thrown.code === 'NOT_MEMBER') return {}
    throw thrown
  }
}

/** Returns the path of the unit's socket, or undefined outside a job. */
function unitSocketPath({ host: { env } }: Session): string | undefined {
  const { ROOST_SOCKET: socket, ROOST_UNIT: unit } = env
  if (unit && !socket)
    throw new RoostError('DAEMON_UNREACHABLE', 'this unit has no socket to its daemon', {
      hint: '`roost app` is not available in units that a batch system runs; run it outside the job',
    })
  return socket || undefined
}

/** Connects through the unit's socket, which identifies the job, or through the user's socket outside a job. */
async function connectToDaemon(session: Session): Promise<{ readonly fetch: Fetch }> {
  return { fetch: (unitSocketPath(session) && session.jobFetch) || session.fetch }
}

/** Builds table rows. The owner id `own` is shown as `me`. */
function rowsOf(
  applications: readonly ApplicationReport[],
  own: string | undefined,
  names: ReadonlyMap<string, string>,
  members: MemberNames,
): Record<string, string>[] {
  const short = shortIds(applications.flatMap(({ owner, publisher }) => [owner, publisher]))
  // The id stays next to the name, because `roost app connect OWNER/NAME` takes it.
  const ownerText = (owner: string): string => {
    const name = members.nameOf(owner) ?? names.get(owner)
    return name === undefined ? short.get(owner)! : `${name} (${short.get(owner)})`
  }
  return applications.map(({ name, owner, publisher, instance, endpoints, attributes }) => ({
    name,
    owner: owner === own ? 'me' : ownerText(owner),
    node: names.get(publisher) ?? short.get(publisher)!,
    instance,
    endpoints: endpoints.join(' '),
    attributes: Object.entries(attributes)
      .map(([key, value]) => `${key}=${Array.isArray(value) ? value.join(',') : String(value)}`)
      .join(' '),
  }))
}
