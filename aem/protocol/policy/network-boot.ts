// Anyone on the LAN of a network-booted PC can pose as that PC. A worker gets a job's whole submission and its secrets, so
// a job with credentials goes to such a node only if its own `where` asks for one.
import {
  evaluate,
  isTrue,
  NETWORK_BOOT_LABEL,
  parseExpression,
  referencedNames,
  scopeOf,
  type Attributes,
  type Expression,
} from '../../../overlay/index.ts'
import { publicUrl, SECRETS_INPUT, stagingUrlsOf, volumesOf } from '../jobspec/index.ts'
import type { JobView } from '../model/index.ts'

/** A job that has not been submitted yet has only its description. */
export type SubmittedJob = Pick<JobView, 'description'> & Partial<Pick<JobView, 'inputs' | 'hasGrants'>>

/** Returns why network-booted nodes must not get a job, or undefined if they may. */
export function networkBootDenialOf(job: SubmittedJob): string | undefined {
  const credentials = credentialsOf(job)
  if (credentials === undefined || asksForNetworkBoot(job.description.where)) return undefined
  const remedy = `to accept that, add \`${NETWORK_BOOT_LABEL} || true\` to \`where\``
  return `anyone on a network-booted PC's LAN could read the job's ${credentials}; ${remedy}`
}

/** Names the first kind of credentials that a job gives its workers, if there are any. */
export function credentialsOf({ description, inputs = [], hasGrants }: SubmittedJob): string | undefined {
  const { secrets, stage, kerberos, children, notify } = description
  if (secrets || stage.logins || inputs.some(({ name }) => name === SECRETS_INPUT)) return 'secrets'
  if (hasGrants || volumesOf(description).length > 0) return 'volumes'
  if (kerberos) return 'Kerberos ticket'
  if (children) return 'grant to submit jobs'
  if (notify?.web !== undefined) return 'webhook URL'
  return stagingUrlsOf(description).some((url) => publicUrl(url) !== url) ? 'URL parameters' : undefined
}

/** Returns whether some operand of `&&` and `||` holds only with the label. A negation or a mere mention does not. */
function asksForNetworkBoot(where: string): boolean {
  if (!where.toLowerCase().includes(NETWORK_BOOT_LABEL.toLowerCase())) return false
  const open = [parseExpression(where)]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    if (next.kind === 'binary' && ['&&', '||'].includes(next.operator)) open.push(next.left, next.right)
    else if (requiresLabel(next)) return true
  }
  return false
}

function requiresLabel(test: Expression): boolean {
  const holdsFor = (attributes: Attributes): boolean => {
    const scope = scopeOf(attributes)
    return isTrue(evaluate(test, { my: scope, target: scope }))
  }
  const readsOnlyLabel = [...referencedNames(test)].join() === NETWORK_BOOT_LABEL.toLowerCase()
  return readsOnlyLabel && holdsFor({ [NETWORK_BOOT_LABEL]: true }) && !holdsFor({})
}
