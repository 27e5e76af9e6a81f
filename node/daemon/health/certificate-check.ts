import type { DoctorReply } from '../../api/index.ts'

/**
 * How long before a certificate expires the health check starts to warn. Renewal starts much earlier, so it must be
 * failing by then.
 */
const WARN_BEFORE_MS = 3 * 86_400_000

/** Reports when this node's certificate expires and, if that is soon or in the past, where to look for the cause. */
export function checkCertificate(expiresAtMs: number, wallMs: number): DoctorReply['checks'][number] {
  const name = 'certificate'
  const date = dateOf(expiresAtMs)
  if (expiresAtMs - wallMs > WARN_BEFORE_MS) return { name, state: 'ok', detail: `valid until ${date}` }
  const hint =
    "a node that is in the grid renews it alone; look for `renewal` in the daemon's log, then run `roost down && roost up --detach`"
  return expiresAtMs > wallMs
    ? { name, state: 'warning', detail: `expires on ${date}`, hint }
    : { name, state: 'failed', detail: `expired on ${date}`, hint }
}

function dateOf(wallMs: number): string {
  return new Date(wallMs).toUTCString().split(' ').slice(1, 4).join(' ')
}
