import { RoostError, verifyVolumeGrant, type PeerId, type VolumeGrant } from '../../../../overlay/index.ts'
import { volumeNameOf } from '../../objects.ts'
import type { CatalogState, CommandOf } from '../handlers/index.ts'
import type { CatalogReply } from '../messages.ts'
import { anchorsOf } from './scope.ts'

export function acceptGrant(
  state: CatalogState,
  { by, loan, renewal }: CommandOf<'borrow'>,
  node: PeerId,
): CatalogReply {
  const { grants, atMs } = state
  requireSigned(state, by, loan)
  grants.take(loan, { by, to: node, atMs, isRenewed: renewal !== undefined })
  if (!loan.scope) return { type: 'done' }
  const { id, paths } = loan.scope
  const volume = state.requireVolume().id
  const known = grants.openGrant(by, id)
  // Only the first presentation sets the anchors. By a later one, the job could have put links on its paths.
  const anchors = known?.volume === volume ? known.anchors : anchorsOf(state, paths)
  grants.keep(by, id, { type: 'open', paths, volume, anchors }, atMs)
  return { type: 'done' }
}

export function endGrant(state: CatalogState, { by, end }: CommandOf<'end-grant'>): CatalogReply {
  requireSigned(state, by, end)
  state.grants.end(by, end, state.atMs)
  return { type: 'done' }
}

function requireSigned(state: CatalogState, member: PeerId, signed: VolumeGrant): void {
  const name = volumeNameOf(state.requireVolume().id)
  const { vo, runtime } = state.host
  if (signed.volume !== name || !verifyVolumeGrant(member, signed, { vo, crypto: runtime.crypto }))
    throw new RoostError('SIGNATURE_INVALID', `member ${member} has not granted access to volume ${name}`)
}
