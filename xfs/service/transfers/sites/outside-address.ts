import { lookup } from 'node:dns/promises'
import { isLocalEndpoint } from '../../../../lib/http/index.ts'
import { RoostError } from '../../../../overlay/index.ts'

/** Resolves a host name once, so that the address that was checked is the one that is used. */
export async function outsideAddressOf(host: string): Promise<string> {
  const { address } = await lookup(host).catch((cause: unknown) => {
    throw new RoostError('HOST_UNREACHABLE', `cannot resolve ${host}`, { cause })
  })
  if (!isLocalEndpoint({ remoteAddress: address })) return address
  throw new RoostError('DENIED', `${host} is this machine; an isolated unit cannot use it`)
}
