import { lookup } from 'node:dns/promises'
import { closedEndpoints, describeClosed, learnNat64Prefixes } from '../../../../lib/http/index.ts'
import type { ServerAccess } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'

/** Returns what to connect to. If access is limited, it resolves a name once, so that the checked address is the one used. */
export async function permittedHostOf(
  host: string,
  remotePort: number,
  { isOutsideOnly, allowedPrivate }: ServerAccess,
): Promise<string> {
  if (!isOutsideOnly) return host
  const { address, family } = await lookup(host).catch((cause: unknown) => {
    throw new RoostError('HOST_UNREACHABLE', `cannot resolve ${host}`, { cause })
  })
  if (allowedPrivate && family === 6) await learnNat64Prefixes()
  const endpoint = { remoteAddress: address, remotePort }
  if (!closedEndpoints(allowedPrivate)(endpoint)) return address
  throw new RoostError('DENIED', `${host} ${describeClosed(endpoint)}`)
}
