import {
  ANY_OWNER,
  PUBLISH_ACTION,
  RoostError,
  ambiguousOwnerError,
  asRoostError,
  resolveMemberId,
} from '../../../overlay/index.ts'
import { isOwnService } from '../../../lib/terminal/index.ts'
import type { ApplicationReport, Status } from '../../api/index.ts'
import type { Session } from '../session.ts'

/** An application's name and owner, resolved from `NAME` or `OWNER/NAME`. */
export interface OwnedName {
  readonly name: string
  /** A member, job or node id, or `ANY_OWNER`. For a bare name that has never been the user's, the daemon chooses. */
  readonly owner?: string
}

/**
 * Resolves `[OWNER/]NAME`. The owner is a member's name, an id, a unique id prefix, `me`, `@last` (the last job)
 * or `any`. Throws `APPLICATION_NOT_FOUND` or `ID_AMBIGUOUS`.
 */
export async function ownedName(session: Session, text: string): Promise<OwnedName> {
  const slash = text.indexOf('/')
  const name = text.slice(slash + 1)
  if (slash === -1) return isOwnService(session, name) ? { name, owner: await requireOwn(session, name) } : { name }
  const ownerText = text.slice(0, slash)
  if (ownerText === ANY_OWNER) return { name, owner: ownerText }
  if (ownerText === '@last') return { name, owner: lastJob(session) }
  if (ownerText === 'me') return { name, owner: await localOwnerId(session) }
  const owners = await ownersOf(session, name)
  const prefix = ownerText ? await memberIdOr(session, ownerText) : ''
  const matching = owners.filter((id) => id.startsWith(prefix))
  if (matching.length > 1) throw ambiguousOwnerError(name, matching)
  if (matching[0] === undefined) throw notPublished(text)
  return { name, owner: matching[0] }
}

/** Returns the user's owner id. Throws `APPLICATION_NOT_FOUND` if only others publish the name now. */
async function requireOwn(session: Session, name: string): Promise<string> {
  const [own, owners] = await Promise.all([localOwnerId(session), ownersOf(session, name)])
  if (owners.length === 0 || owners.includes(own)) return own
  throw new RoostError('APPLICATION_NOT_FOUND', `your application ${name} is not available`, {
    hint: `to use another owner's, write OWNER/${name}; \`roost app find\` lists them`,
  })
}

/** Returns the owner id under which this user publishes: the user's id, or the node's if the user is not a member. */
export async function localOwnerId(session: Session): Promise<string> {
  try {
    // The request is only signed to learn the signer's id. It is never sent.
    return (await session.sign(PUBLISH_ACTION, {})).signer
  } catch (thrown) {
    if (!(thrown instanceof RoostError) || thrown.code !== 'NOT_MEMBER') throw thrown
    return ((await (await session.fetch('/status')).json()) as Status).id
  }
}

/** Returns the id of the member with this name. Any other text may be the start of a job's or a node's id. */
async function memberIdOr(session: Session, text: string): Promise<string> {
  if (text.startsWith('12D3')) return text
  return resolveMemberId(session, text).catch((thrown: unknown) => {
    if (asRoostError(thrown).code !== 'MEMBER_NOT_FOUND') throw thrown
    return text
  })
}

function lastJob(session: Session): string {
  const job = session.last.get('job')
  if (job === undefined)
    throw new RoostError('JOB_NOT_FOUND', '@last is not set: you have not submitted a job from this machine')
  return job
}

async function ownersOf(session: Session, name: string): Promise<string[]> {
  try {
    const response = await session.fetch(`/applications/${encodeURIComponent(name)}`)
    const { applications } = (await response.json()) as { applications: ApplicationReport[] }
    return [...new Set(applications.map(({ owner }) => owner))]
  } catch (thrown) {
    if (thrown instanceof RoostError && thrown.code === 'APPLICATION_NOT_FOUND') return []
    throw thrown
  }
}

function notPublished(what: string): RoostError {
  return new RoostError('APPLICATION_NOT_FOUND', `no live node publishes ${what}`)
}
