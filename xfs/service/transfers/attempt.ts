import { posix } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { below } from '../../protocol/index.ts'
import type { Files } from '../files.ts'
import type { Progress } from './copying.ts'
import {
  hasTrailingSlash,
  nameOf,
  pathOf,
  schemeOf,
  formatLocation,
  within,
  type TransferLocation,
} from './location.ts'
import type { TransferRecord } from './schemas.ts'
import { openSite, requireOrdinary, type Site } from './sites/index.ts'

export interface Attempt {
  readonly files: Files
  /** Saves the resolved destination in the transfer's record. */
  place(to: TransferLocation): Promise<void>
  readonly progress: Progress
  readonly signal: AbortSignal
}

/** Makes one attempt at a transfer. A failure leaves no partial files behind. */
export async function attempt(record: Readonly<TransferRecord>, context: Attempt): Promise<void> {
  const { files, signal, progress } = context
  const { copy } = await import('./copying.ts')
  const member = { id: record.member }
  const from = await openSite(record.from, files, member)
  const to = await openSite(record.to, files, member)
  // Closing the sites interrupts any request that is waiting for a remote host.
  const close = (): void => [from, to].forEach((site) => site.close())
  signal.throwIfAborted()
  signal.addEventListener('abort', close)
  try {
    if (!record.isPlaced) await context.place(await resolveDestination(to, record))
    const temporaryPath = below(posix.dirname(pathOf(record.to)), `.roost-${record.id}.part`)
    const { isRecursive, isMove = false, isArchive = false, isForced = false, beginningsCount } = record
    const isThere = async (site: Site, location: TransferLocation) =>
      (await site.lookup(pathOf(location), { isLink: true })) !== undefined
    const isResumed = beginningsCount > 1
    // The move had finished, but the daemon stopped before recording that.
    if (isMove && isResumed && !(await isThere(from, record.from)) && (await isThere(to, record.to))) return
    // A web server has no entries to inspect or replace: a PUT is all that it takes.
    const isNameDerived = record.isNameDerived === true && schemeOf(record.to) !== 'web'
    const options = {
      isRecursive,
      isMove,
      isArchive,
      isResumed,
      isForced,
      isNameDerived,
      temporaryPath,
      progress,
      signal,
    }
    try {
      await copy(toEndpoint(from, record.from), toEndpoint(to, record.to), options)
    } catch (thrown) {
      await to.discard(temporaryPath).catch((cause: unknown) => {
        const { code, message, hint } = asRoostError(thrown)
        throw new RoostError(code, `${message}; could not remove the partial file ${temporaryPath}`, { cause, hint })
      })
      throw thrown
    }
  } finally {
    signal.removeEventListener('abort', close)
    close()
  }
}

function toEndpoint(site: Site, location: TransferLocation) {
  return { site, path: pathOf(location), displayName: formatLocation(location) }
}

/** Resolves the destination: a path inside `to` if that is a directory, and otherwise `to` itself. */
async function resolveDestination(site: Site, { from, to }: Readonly<TransferRecord>): Promise<TransferLocation> {
  if (!hasTrailingSlash(to)) {
    const there = await site.lookup(pathOf(to))
    requireOrdinary(there, formatLocation(to))
    if (there?.type !== 'directory') return to
  }
  const name = nameOf(from)
  if (name !== '') return within(to, name)
  throw new RoostError('USAGE', `cannot derive a name in ${formatLocation(to)} from ${formatLocation(from)}`, {
    hint: 'add a name to the destination',
  })
}
