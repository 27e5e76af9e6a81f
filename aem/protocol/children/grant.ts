import { RoostError, shape, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import type { JobAction } from '../actions/index.ts'
import { jobId, submittedIdOf, type JobId } from '../base/index.ts'
import {
  FILE_URL,
  isRegistryImage,
  PRIORITY_MAX,
  sandboxFileOf,
  stagingUrlsOf,
  volumePathOf,
  type JobDescription,
} from '../jobspec/index.ts'

/**
 * The signed action with which an owner lets a job submit jobs. It repeats what workers must know about the parent, so
 * that a child need not carry the parent's command, variables and volume keys.
 */
export const GRANT_ACTION = 'job.children'

/** What a job may do to its children, besides reading them. */
export const CHILD_ACTIONS: readonly JobAction[] = [
  'cancel',
  'hold',
  'release',
  'suspend',
  'resume',
  'signal',
  'requeue',
  'event',
]

export const grantShape = shape.record({
  controller: shape.peerId,
  cores: shape.optional(shape.integer()),
  priority: shape.integer(-PRIORITY_MAX, PRIORITY_MAX),
  reservation: shape.optional(jobId),
  isIsolated: shape.boolean,
  hasNetwork: shape.boolean,
})
export type Grant = ShapeOf<typeof grantShape>

/** Returns the grant for a job that is submitted at `controller`. For a child, it is what the child may pass on. */
export function grantBodyOf(parent: JobDescription, controller: PeerId): Grant {
  const { priority = 0, reservation, isolate, container } = parent
  const { cores } = parent.children ?? parent.parent ?? {}
  return {
    controller,
    ...(cores !== undefined && { cores }),
    priority,
    ...(reservation !== undefined && { reservation }),
    isIsolated:
      isolate !== undefined || container !== undefined || (parent.parent !== undefined && !parent.parent.trusted),
    hasNetwork: isolate?.network ?? true,
  }
}

/** Throws `DENIED` if a child asks for more than a grant allows. */
export function requireWithinGrant(child: JobDescription, grant: Grant): void {
  const excess = excessOf(child, grant)
  if (excess !== undefined) throw childDenied(excess)
}

export function childDenied(excess: string): RoostError {
  return new RoostError('DENIED', `a job that a job submits cannot ${excess}`, {
    hint: 'change it, or submit it from outside the job',
  })
}

function excessOf(child: JobDescription, grant: Grant): string | undefined {
  const { priority = 0, reservation = grant.reservation, parent } = child
  if (child.children) return 'have children of its own'
  if (child.reserve) return 'be a reservation'
  if (child.service) return 'be a service'
  if (child.attached) return 'attach a process'
  if (child.interactive) return 'be interactive'
  if (priority > grant.priority) return `have a higher priority than its parent (${grant.priority})`
  if (reservation !== grant.reservation) return "use a reservation other than its parent's"
  if (stagingUrlsOf(child).some((url) => FILE_URL.test(url))) return 'stage a file: URL'
  const networkUse = grant.hasNetwork ? undefined : networkUseOf(child)
  if (networkUse !== undefined) return networkUse
  if (grant.isIsolated && parent?.trusted) return 'run without isolation, because its parent is isolated'
  if (child.stage.shared && !parent?.trusted) return 'run on a shared file system while it is isolated'
  // Otherwise the owner of its parent's machine could write jobs that get the member's tickets elsewhere.
  if (child.kerberos && !parent?.trusted)
    return "get a Kerberos ticket, because its parent is isolated, or is run or controlled by another member's machine"
  if (grant.cores === undefined) return undefined
  if (child.exclusive) return "take whole nodes, because its parent limits its children's cores"
  if (child.nodes * child.cores > grant.cores)
    return `have ${child.nodes * child.cores} cores, because its parent allows ${grant.cores} at once`
  return undefined
}

/**
 * Describes how a job reaches an address of its choice, itself or through a daemon. Environments are built with the
 * job's own network, and `CHILD_ACTIONS` cannot change a description.
 */
function networkUseOf(child: JobDescription): string | undefined {
  const because = 'because its parent has no network'
  const isInGrid = (url: string): boolean => (volumePathOf(url) ?? sandboxFileOf(url)) !== undefined
  if (child.isolate?.network ?? true) return 'use the network, because its parent has none'
  if (!stagingUrlsOf(child).every(isInGrid)) return `stage files from or to a server, ${because}`
  if (child.notify) return `send mail or call a webhook, ${because}`
  if (isRegistryImage(child.container)) return `pull an image from a registry, ${because}`
  return undefined
}

/** Returns the jobs whose results, files or checkpoints a job starts with. */
export function jobsReadBy({ stage, checkpoint }: JobDescription): JobId[] {
  const files = (stage.from ?? []).flatMap(({ url }) => sandboxFileOf(url)?.job ?? [])
  const ids = [...(stage.results ?? []), ...files, ...(checkpoint?.from ? [checkpoint.from.job] : [])]
  return [...new Set(ids.map(submittedIdOf))]
}
