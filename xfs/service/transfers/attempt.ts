import { posix } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { below } from '../../protocol/index.ts'
import type { Files } from '../files.ts'
import { copy, requireOrdinary, type Progress } from './copying.ts'
import { isOpenEnded, nameOf, pathOf, schemeOf, toldOf, within, type TransferPlace } from './place.ts'
import type { TransferRecord } from './schemas.ts'
import { openSite, type Site } from './sites/index.ts'

export interface Attempt {
  readonly files: Files
  /** Saves the resolved destination in the transfer's record. */
  place(to: TransferPlace): Promise<void>
  readonly progress: Progress
  readonly signal: AbortSignal
}

/** Makes one attempt at a transfer. A failure leaves no partial files behind. */
export async function attempt(record: Readonly<TransferRecord>, means: Attempt): Promise<void> {
  const { files, signal, progress } = means
  const member = { id: record.member }
  const from = await openSite(record.from, files, member)
  const to = await openSite(record.to, files, member)
  // Closing the sites interrupts any request that is waiting for a remote host.
  const close = (): void => [from, to].forEach((site) => site.close())
  signal.throwIfAborted()
  signal.addEventListener('abort', close)
  try {
    if (!record.isPlaced) await means.place(await placeIn(to, record))
    const aside = below(posix.dirname(pathOf(record.to)), `.roost-${record.id}.part`)
    const { isRecursive, isMove = false, isForced = false, beginningsCount } = record
    const isThere = async (site: Site, place: TransferPlace) =>
      (await site.look(pathOf(place), { isLink: true })) !== undefined
    // The move had finished, but the daemon stopped before recording that.
    if (isMove && beginningsCount > 1 && !(await isThere(from, record.from)) && (await isThere(to, record.to))) return
    // A web server has no entries to inspect or replace: a PUT is all that it takes.
    const isNameDerived = record.isNameDerived === true && schemeOf(record.to) !== 'web'
    const options = { isRecursive, isMove, isForced, isNameDerived, aside, progress, signal }
    try {
      await copy(spot(from, record.from), spot(to, record.to), options)
    } catch (thrown) {
      await to.discard(aside).catch((cause: unknown) => {
        const { code, message, hint } = asRoostError(thrown)
        throw new RoostError(code, `${message}; could not remove the partial file ${aside}`, { cause, hint })
      })
      throw thrown
    }
  } finally {
    signal.removeEventListener('abort', close)
    close()
  }
}

function spot(site: Site, place: TransferPlace) {
  return { site, path: pathOf(place), told: toldOf(place) }
}

/** Resolves the destination: a path inside `to` if that is a directory, and otherwise `to` itself. */
async function placeIn(site: Site, { from, to }: Readonly<TransferRecord>): Promise<TransferPlace> {
  if (!isOpenEnded(to)) {
    const there = await site.look(pathOf(to))
    requireOrdinary(there, toldOf(to))
    if (there?.type !== 'directory') return to
  }
  const name = nameOf(from)
  if (name !== '') return within(to, name)
  throw new RoostError('USAGE', `cannot derive a name in ${toldOf(to)} from ${toldOf(from)}`, {
    hint: 'add a name to the destination',
  })
}
