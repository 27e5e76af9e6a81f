import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { asRoostError, parseTicket } from '../../overlay/index.ts'
import { gridIn } from '../config/index.ts'
import type { DaemonOptions } from './options.ts'

/** The errors with which redeeming a ticket can fail, although the stored credentials may still work. */
const NOT_REDEEMED = /^TICKET_|_UNREACHABLE$|^ALREADY_JOINED$/

/**
 * Calls `start` without the ticket if the node is already in its grid, so that a command line keeps working after the
 * ticket has been used or has expired. A node with an expired certificate tries the ticket first, because in a grid of
 * the first release it may have no other way back.
 */
export async function skippingRepeatedJoin<Result>(
  options: DaemonOptions,
  start: (options: DaemonOptions) => Promise<Result>,
): Promise<Result> {
  const { ticket, ...joined } = options
  if (ticket === undefined || gridIn(options.dataDir)?.fingerprint !== parseTicket(ticket).fingerprint)
    return start(options)
  if (!hasExpired(join(options.dataDir, 'vo', 'node.crt'))) return start(joined)
  return start(options).catch((error: unknown) => {
    if (!NOT_REDEEMED.test(asRoostError(error).code)) throw error
    return start(joined)
  })
}

function hasExpired(certificate: string): boolean {
  try {
    return new X509Certificate(readFileSync(certificate)).validToDate.getTime() < Date.now()
  } catch {
    // Loading the credentials reports the damage.
    return false
  }
}
