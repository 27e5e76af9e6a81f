import { RoostError } from '../../../../overlay/index.ts'
import { ParcelTree, type ParcelledObject } from '../../parcel-tree.ts'
import { isParcelSigned } from '../../parcel.ts'
import { ENCRYPTION_OVERHEAD_BYTES } from '../../objects.ts'
import type { CatalogReply } from '../messages.ts'
import type { CatalogState, CommandOf } from './state.ts'

/** Checks a parcel's receipts once, and then has `apply` run a `write` or `put-key` for each of its files. */
export function writeFiles(
  state: CatalogState,
  command: CommandOf<'write-files'>,
  apply: (write: CommandOf<'write' | 'put-key'>) => CatalogReply,
): CatalogReply {
  requireReceipts(state, command)
  const { by, atMs, fence } = command
  const stores = command.receipts.map(({ store }) => store)
  const places = [...stores.keys()]
  const files = command.files.map(({ path, hash, note, mode, ...file }) => {
    const extents = hash === '' ? [] : [{ hash, bytes: file.sizeBytes, stores: places }]
    const attested = { stores, extents, isVerified: true, ...(fence !== undefined && { fence }) }
    try {
      const reply = apply(
        note
          ? { type: 'put-key', by, atMs, key: path.slice(1), note, ...file, source: { type: 'data', ...attested } }
          : { type: 'write', by, atMs, place: { path }, mode, ...file, ...attested },
      )
      return reply.type === 'entry' ? { mode: reply.entry.mode } : {}
    } catch (thrown) {
      // The sender writes this file by itself, and so learns the reason.
      if (thrown instanceof RoostError) return {}
      throw thrown
    }
  })
  return { type: 'written-files', files }
}

/** Demands the full write quorum. An automatic one is lowered only for single files, which the leader can copy. */
function requireReceipts(state: CatalogState, { files, receipts }: CommandOf<'write-files'>): void {
  const { id: volume, quorumCount, keyId } = state.requireVolume()
  const objects = new Map<string, ParcelledObject>()
  for (const { hash, sizeBytes } of files) {
    const bytesCount = sizeBytes + (keyId ? ENCRYPTION_OVERHEAD_BYTES : 0)
    if (hash !== '') objects.set(`${hash}/${bytesCount}`, { hash, bytesCount })
  }
  const signed = { volume, root: new ParcelTree([...objects.values()], state.host.runtime.crypto).root }
  const signers = new Set(
    receipts
      .filter(({ store, signature }) => isParcelSigned({ ...signed, store }, signature, state.host.runtime.crypto))
      .map(({ store }) => store),
  )
  if (signers.size < receipts.length || (objects.size > 0 && signers.size < quorumCount))
    throw new RoostError('SIGNATURE_INVALID', `a parcel needs valid receipts from ${quorumCount} different stores`)
}
