import { RoostError } from '../../overlay/index.ts'
import { mergeFields, type JobDescription, type JobFields } from '../protocol/index.ts'
import { pinImage } from '../registry/index.ts'
import type { Submittable } from './submission.ts'

/** The `Arch` of the nodes that run each OCI architecture. All others are `other`. */
const NODE_ARCHITECTURES: ReadonlyMap<string, string> = new Map([
  ['amd64', 'x86_64'],
  ['386', 'x86_32'],
  ['arm', 'arm'],
  ['arm64', 'arm'],
  ['ppc64le', 'powerpc'],
])

/**
 * Pins a job's image to its digest, and restricts the job to the image's architectures. Adds the registry login for a
 * private image, or throws `USAGE` if the job does not ask for that.
 */
export async function withPinnedImage(
  job: Submittable,
  { container: name = '', where, withRegistryAuth }: JobDescription,
  signal: AbortSignal = new AbortController().signal,
): Promise<Submittable> {
  const { container, architectures, login } = await pinImage(name, {
    env: job.isSelfContained ? undefined : process.env,
    signal,
  })
  if (login && !withRegistryAuth)
    throw new RoostError('USAGE', `${name} is private, so the job's nodes need your registry login`, {
      hint: 'their owners could read it; to send it, add --with-registry-auth, or the field `with-registry-auth: true`',
    })
  const condition = architectureCondition(architectures)
  // The newline ends any trailing comment. A job that is run again already has the condition.
  const restricted = where === 'true' ? condition : `(${where}\n) && (${condition})`
  const isNew = condition !== '' && where !== condition && !where.endsWith(` && (${condition})`)
  const raw = mergeFields(job.raw as JobFields, { container, ...(isNew && { where: restricted }) })
  return { ...job, raw, registryLogin: login }
}

/** Returns the condition for nodes that run one of these OCI architectures. */
export function architectureCondition(architectures: readonly string[]): string {
  const conditions = architectures.map((one) => {
    const name = NODE_ARCHITECTURES.get(one) ?? 'other'
    return name === 'arm' ? `(Arch == "arm" && ArmBits == ${one === 'arm' ? 32 : 64})` : `Arch == "${name}"`
  })
  return [...new Set(conditions)].join(' || ')
}
