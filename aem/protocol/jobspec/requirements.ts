import { isStaged } from './basic-fields.ts'
import type { JobDescription } from './description.ts'
import {
  ENVIRONMENT_TOOLS_ATTRIBUTE,
  UNISOLATED_TOOLS_ATTRIBUTE,
  environmentToolOf,
  isRegistryImage,
  supervisionNeeds,
  type Supervision,
} from './runtime/index.ts'
import { MOUNTS_ATTRIBUTE, sharedNeed, isFileServerUrl, volumesOf } from './staging/index.ts'
import { gpuExpressions } from './gpus.ts'

/** Returns the job's requirements other than capacity: `where`, plus what its other fields imply. */
export function requirementOf(
  description: RequirementFields & Pick<JobDescription, 'where' | 'gpus' | 'queue'>,
): string {
  const implied = [...needsOf(description).map(({ expression }) => expression), ...gpuExpressions(description.gpus)]
  return implied.reduce((requirement, expression) => `(${requirement}\n) && ${expression}`, effectiveWhere(description))
}

/** Returns the job's `where`, together with the condition of its queue. */
export function effectiveWhere({ where, queue }: Pick<JobDescription, 'where' | 'queue'>): string {
  if (queue?.where === undefined) return where
  return where === 'true' ? queue.where : `(${queue.where}\n) && (${where}\n)`
}

type RequirementFields = Supervision &
  Partial<Pick<JobDescription, 'nodes'>> &
  Pick<
    JobDescription,
    | 'isolate'
    | 'container'
    | 'envFrom'
    | 'kerberos'
    | 'stage'
    | 'mounts'
    | 'reserve'
    | 'service'
    | 'checkpoint'
    | 'children'
    | 'parent'
  >

/** A requirement implied by a field other than `where`: the field as written, and the equivalent node expression. */
export interface Need {
  readonly text: string
  readonly expression: string
}

export function needsOf(description: RequirementFields): Need[] {
  const { isolate, container, stage, reserve, checkpoint } = description
  const needs: Need[] = []
  if (isolate !== undefined) needs.push({ text: 'isolate', expression: `${ISOLATION_ATTRIBUTE} == true` })
  if (container !== undefined) {
    const isOfNode = !isRegistryImage(container) && !isStaged(container, stage)
    const expression = isOfNode
      ? `identicalMember("${container}", ${IMAGES_ATTRIBUTE})`
      : `${CONTAINERS_ATTRIBUTE} == true`
    needs.push({ text: `container: ${container}`, expression })
  }
  if (description.envFrom) {
    const tool = environmentToolOf(description.envFrom)
    const has = (attribute: string): string => `identicalMember("${tool}", ${attribute}) =?= true`
    const expression = `(${has(ENVIRONMENT_TOOLS_ATTRIBUTE)} || ${has(UNISOLATED_TOOLS_ATTRIBUTE)})`
    needs.push({ text: `${tool} (for env-from)`, expression })
  }
  if (checkpoint?.tool !== undefined) {
    const { tool } = checkpoint
    const expression = `identicalMember("${tool}", ${CHECKPOINTERS_ATTRIBUTE})`
    needs.push({ text: `checkpoint: { with: ${tool} }`, expression })
  }
  // A description has no owner, so `JobPolicy` checks that the node has mapped this one.
  if (description.kerberos) needs.push({ text: 'kerberos', expression: `${KERBEROS_ATTRIBUTE} =!= undefined` })
  if (stage.shared) needs.push(sharedNeed(stage.shared))
  needs.push(...supervisionNeeds(description))
  if (description.mounts)
    needs.push({ text: 'mounts (fuse3, bubblewrap and plugins.aem.mounts)', expression: `${MOUNTS_ATTRIBUTE} == true` })
  const [volume] = volumesOf({ stage })
  if (volume !== undefined) needs.push({ text: `stage: ${volume}:/`, expression: `${VOLUMES_ATTRIBUTE} == true` })
  else if (stage.upload || stage.to !== undefined || stage.from?.some(({ url }) => isFileServerUrl(url)))
    needs.push({ text: 'stage: the file plugin', expression: `${VOLUMES_ATTRIBUTE} == true` })
  // A batch system gives its cluster to other users too, so roost cannot reserve it.
  if (reserve !== undefined) needs.push({ text: 'reserve', expression: 'BatchSystem =?= undefined' })
  // Units in a batch system have no socket.
  if (description.children) needs.push({ text: 'children', expression: 'BatchSystem =?= undefined' })
  if (description.parent && !description.parent.trusted) {
    const expression = `${ISOLATION_ATTRIBUTE} == true && ${OWNER_ONLY_ATTRIBUTE} =?= undefined`
    needs.push({ text: 'isolation (for a job that a job submitted)', expression })
  }
  if (description.service) needs.push({ text: 'service', expression: 'BatchSystem =?= undefined' })
  return needs
}

/** The node attributes for isolation support, container support and available images. */
export const ISOLATION_ATTRIBUTE = 'Isolation'
export const CONTAINERS_ATTRIBUTE = 'Containers'
export const IMAGES_ATTRIBUTE = 'Images'
/** The node attribute that says that units can use volumes. */
export const VOLUMES_ATTRIBUTE = 'Volumes'
/** The node attribute that lists the available process checkpoint tools. */
export const CHECKPOINTERS_ATTRIBUTE = 'Checkpointers'
/** The node attribute that says that the daemon is root and gives each member's units a separate user id. */
export const USER_IDS_ATTRIBUTE = 'UserIds'
/** The attribute of a node that cannot isolate other members' jobs: its owner's id, or `nobody`. */
export const OWNER_ONLY_ATTRIBUTE = 'OwnerOnly'
/** The node attribute that says what other members' jobs can reach: `private`, `internet`, `host` or `none`. */
export const JOB_NETWORK_ATTRIBUTE = 'JobNetwork'
/** The attribute of a node on which other members' jobs can connect to nothing: its owner's id, or `nobody`. */
export const NETWORK_ONLY_FOR_ATTRIBUTE = 'NetworkOnlyFor'
/** The node attribute that lists the members whose jobs can get a Kerberos ticket, by `kerberosTagOf`. */
export const KERBEROS_ATTRIBUTE = 'KerberosFor'

/** Shortens a member's id to keep descriptors small. It only guides placement: the worker compares whole ids. */
export function kerberosTagOf(member: string): string {
  return member.slice(-8)
}
