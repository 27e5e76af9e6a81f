import type { Stream } from '@libp2p/interface'
import { RoostError, asRoostError } from '../../../overlay/index.ts'
import type { PeerId, Plain } from '../../../overlay/index.ts'
import { SETUP_TIMEOUT_MS, type Admission, type Admitted } from '../base/index.ts'
import { Exchange } from '../framing/index.ts'

/**
 * Mutual admission, on the first stream of a connection. The dialer presents its credentials. The listener checks them
 * and presents its own. The dialer checks those and confirms. Either side may reply with an error instead. The listener
 * admits the dialer only after the confirmation, so that neither side opens streams that the other would still reject.
 */

/** The size limit for credentials. At most two certificates and a signature take a few kilobytes. */
export const CREDENTIALS_BYTES_MAX = 32_768

export interface Presenting extends Pick<Admission, 'present'> {
  check(peer: PeerId, presented: unknown): Admitted | Promise<Admitted>
}

const LIMITS = { messageBytesMax: CREDENTIALS_BYTES_MAX, timeoutMs: SETUP_TIMEOUT_MS }

/** Runs the dialer's side of the handshake. Rejects with the error of the side that denied admission. */
export async function askAdmission(stream: Stream, peer: PeerId, admission: Presenting): Promise<Admitted> {
  const exchange = new Exchange(stream, LIMITS)
  try {
    exchange.write(credentials(admission))
    const presented = await exchange.read()
    const admitted = await checked(exchange, peer, presented, admission)
    exchange.write(null)
    exchange.close()
    return admitted
  } catch (thrown) {
    exchange.close()
    throw asRoostError(thrown)
  }
}

/** Runs the listener's side of the handshake. Rejects with the error of the side that denied admission. */
export async function answerAdmission(stream: Stream, peer: PeerId, admission: Presenting): Promise<Admitted> {
  const exchange = new Exchange(stream, LIMITS)
  try {
    const presented = await exchange.read()
    const admitted = await checked(exchange, peer, presented, admission)
    exchange.write(ours(exchange, admission))
    await exchange.read()
    exchange.close()
    return admitted
  } catch (thrown) {
    exchange.close()
    throw asRoostError(thrown)
  }
}

async function checked(exchange: Exchange, peer: PeerId, presented: unknown, admission: Presenting): Promise<Admitted> {
  try {
    const admitted = await admission.check(peer, presented)
    if (admitted.untilMs > Date.now()) return admitted
    throw new RoostError('CREDENTIAL_EXPIRED', `the credentials of ${peer} have expired`)
  } catch (thrown) {
    exchange.refuse(
      thrown instanceof RoostError ? thrown : new RoostError('INTERNAL', 'failed to check the credentials'),
    )
    throw thrown
  }
}

function ours(exchange: Exchange, admission: Presenting): Plain {
  try {
    return credentials(admission)
  } catch (thrown) {
    exchange.refuse(thrown)
    throw thrown
  }
}

function credentials(admission: Presenting): Plain {
  const presented = admission.present()
  if (presented === undefined) throw new RoostError('NOT_ADMITTED', 'this node has no credentials yet')
  return presented
}
