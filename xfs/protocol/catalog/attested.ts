import { RoostError, type Crypto, type PeerId } from '../../../overlay/index.ts'
import { isAcknowledged, ENCRYPTION_OVERHEAD_BYTES } from '../objects.ts'
import { rootOfProof } from '../parcel-tree.ts'
import { isParcelSigned } from '../parcel.ts'
import type { Attested } from './messages.ts'
import type { Volume } from './rows.ts'

/**
 * Throws unless a write quorum of stores has signed for each object, so that a writer cannot falsely claim that a file
 * is durable. Further signatures are not checked: a listed store that does not have the object reports that itself (see
 * `Collector`). Only the catalog itself can set `isVerified`, because no message has that field.
 */
export function requireAttested(
  { stores, extents, signatures = [], proofs, isVerified }: Attested & { readonly isVerified?: true },
  { id: volume, quorumCount: advertisedCount, lowered, keyId, isAttested, isQuorumAuto }: Volume,
  crypto: Pick<Crypto, 'verify' | 'hash'>,
): void {
  for (const [index, { hash, bytes, stores: places }] of extents.entries()) {
    // The leader has decided that fewer receipts are enough, trusting that those given are checked here.
    const quorumCount = isQuorumAuto
      ? Math.max(1, Math.min(advertisedCount, signatures[index]?.length ?? 0))
      : (lowered?.toCount ?? advertisedCount)
    if (places.some((at) => at >= stores.length) || (hash !== '' && new Set(places).size < quorumCount))
      throw new RoostError('USAGE', `each object must be on ${quorumCount} stores before it can be added to a file`)
    if (hash === '' || !isAttested || isVerified) continue
    const object = { volume, hash, bytesCount: bytes + (keyId ? ENCRYPTION_OVERHEAD_BYTES : 0) }
    const root = proofs?.[index]?.length ? rootOfProof(object, proofs[index], crypto) : undefined
    const hasSigned = (store: PeerId, signature: Uint8Array): boolean =>
      root
        ? isParcelSigned({ volume, store, root }, signature, crypto)
        : isAcknowledged({ ...object, store, signature }, crypto)
    const signers = places.slice(0, quorumCount).flatMap((place, at) => {
      const [store, signature] = [stores[place]!, signatures[index]?.[at]]
      return signature && hasSigned(store, signature) ? [store] : []
    })
    if (new Set(signers).size < quorumCount)
      throw new RoostError('SIGNATURE_INVALID', `fewer than ${quorumCount} stores have signed for object ${hash}`)
  }
}

/** Returns the stores that an extent has a signature for, without verifying them. */
export function signersOf({ stores, extents, signatures = [] }: Attested, index: number): PeerId[] {
  const places = extents[index]?.stores.slice(0, signatures[index]?.length ?? 0) ?? []
  return [...new Set(places.flatMap((place) => stores[place] ?? []))]
}
