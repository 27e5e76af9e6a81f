import type { DoctorReply } from '../../surface/index.ts'
import type { Vo } from '../../vo/index.ts'

/**
 * How long before a certificate expires the health check starts to warn. Renewal starts much earlier, so it must be
 * failing by then.
 */
const WARN_BEFORE_MS = 3 * 86_400_000

/** Reports when this node's certificate expires and, if that is soon or in the past, which commands renew it. */
export function checkCertificate(
  { expiresAtMs, isAuthority }: Pick<Vo, 'expiresAtMs' | 'isAuthority'>,
  {
    authorityName = 'the machine that created the grid',
    wallMs,
  }: { authorityName: string | undefined; wallMs: number },
): DoctorReply['checks'][number] {
  const name = 'certificate'
  const date = new Date(expiresAtMs).toUTCString().split(' ').slice(1, 4).join(' ')
  if (expiresAtMs - wallMs > WARN_BEFORE_MS) return { name, state: 'ok', detail: `valid until ${date}` }
  const restart = 'restart the daemon to renew it: `roost down && roost up --detach`'
  if (expiresAtMs > wallMs) {
    const reconnect = `it renews automatically once ${authorityName} is reachable; if that is down, run \`roost up\` there`
    return { name, state: 'warning', detail: `expires on ${date}`, hint: isAuthority ? restart : reconnect }
  }
  const rejoin = `run \`roost invite\` on ${authorityName}, then \`roost down && roost join TICKET\` here`
  return { name, state: 'failed', detail: `expired on ${date}`, hint: isAuthority ? restart : rejoin }
}
