import type { SignedStatement } from '../../../overlay/contract/index.ts'
import { VOLUME_GRANT_MS, type Plain } from '../../../overlay/index.ts'
import { isFinal, spanText, utcText, volumesOf, type JobDescription, type JobView } from '../../protocol/index.ts'
import type { ApiDependencies } from './context.ts'

/** Adds to a service what its log lacks: the health of its copies, and when it expires. Returns other jobs as they are. */
export function withServiceStatus(
  logged: JobView,
  { agent, trust }: Pick<ApiDependencies, 'agent' | 'trust'>,
): JobView & { readonly expiresAtMs?: number } {
  const service = logged.description.service && !isFinal(logged.state) && agent.service(logged.id)
  if (!service) return logged
  const { view } = service
  const signedUntilMs = expiryOf(service.statement, trust)
  const limitAtMs = (view.startedAtMs ?? Infinity) + (view.description.limits.timeMs ?? Infinity)
  const expiresAtMs = Math.min(signedUntilMs, limitAtMs)
  return {
    ...view,
    ...(expiresAtMs < Infinity && { expiresAtMs }),
    ...(signedUntilMs <= Date.now() && { reason: "its owner's signature has expired; cancel it and submit it again" }),
  }
}

/** Tells the submitter of an end that they may not have asked for. */
export function expiryWarning(
  job: JobDescription,
  statement: Plain,
  trust: ApiDependencies['trust'],
): string | undefined {
  const {
    service,
    queue,
    limits: { timeMs },
    beginMs = 0,
  } = job
  const wallMs = Date.now()
  const startMs = Math.max(wallMs, beginMs)
  const signedUntilMs = expiryOf(statement, trust)
  if (!service) {
    const [endMs, grantedUntilMs] = [startMs + (timeMs ?? 0), wallMs + VOLUME_GRANT_MS]
    const warnings = [
      endMs > grantedUntilMs &&
        volumesOf(job).length > 0 &&
        `the job can use its volumes only until about ${utcText(grantedUntilMs)}`,
      endMs > signedUntilMs &&
        `your signature for this job expires at ${utcText(signedUntilMs)}; after that, it cannot start, move or be retried`,
    ]
    return warnings.filter(Boolean).join('\n') || undefined
  }
  if (signedUntilMs < startMs + (timeMs ?? Infinity))
    return `your signature for this service expires at ${utcText(signedUntilMs)}; submit it again before then`
  return queue && timeMs
    ? `the service ends after ${spanText(timeMs)}, its time limit in queue ${queue.name}`
    : undefined
}

function expiryOf(statement: Plain, trust: ApiDependencies['trust']): number {
  return trust.expiryOf?.(statement as unknown as SignedStatement) ?? Infinity
}
