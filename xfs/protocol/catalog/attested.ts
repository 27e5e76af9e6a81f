import { RoostError, type Crypto } from '../../../overlay/index.ts'
import { isAcknowledged, SEAL_BYTES } from '../objects.ts'
import type { Attested } from './messages.ts'
import type { Volume } from './rows.ts'

/**
 * An object counts once so many stores have signed for it as the volume wants: no writer can make up that a file is safe. Signatures beyond
 * these are not looked at; a store that is named and lacks an object says so itself (`Collector`).
 */
export function requireAttested(
  { stores, extents, signatures = [] }: Attested,
  { id: volume, quorumCount, keyId, isAttested }: Volume,
  crypto: Pick<Crypto, 'verify'>,
): void {
  for (const [index, { hash, bytes, stores: places }] of extents.entries()) {
    if (places.some((at) => at >= stores.length) || (hash !== '' && new Set(places).size < quorumCount))
      throw new RoostError('USAGE', `each object is to be on ${quorumCount} stores before it is a file's`)
    if (hash === '' || !isAttested) continue
    const object = { volume, hash, bytesCount: bytes + (keyId ? SEAL_BYTES : 0) }
    const signers = places.slice(0, quorumCount).flatMap((place, at) => {
      const [store, signature] = [stores[place]!, signatures[index]?.[at]]
      return signature && isAcknowledged({ ...object, store, signature }, crypto) ? [store] : []
    })
    if (new Set(signers).size < quorumCount)
      throw new RoostError('SIGNATURE_INVALID', `fewer than ${quorumCount} stores have signed for the object ${hash}`)
  }
}
