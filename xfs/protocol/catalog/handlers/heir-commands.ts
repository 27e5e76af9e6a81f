import { RoostError, type PeerId } from '../../../../overlay/index.ts'
import { currentOwner } from '../heirs.ts'
import type { CatalogReply } from '../messages.ts'
import { HEIRS_COUNT_MAX } from '../rows.ts'
import type { CatalogState, CommandOf } from './state.ts'

/** Copies the roster's handovers into a catalog. Replicas cannot consult the roster in `apply`, since theirs may differ. */

export type HeirChange = Pick<CommandOf<'set-heir'>, 'member' | 'heir'>

/** Returns the changes that would make the catalog agree with this node's roster. */
export function pendingHeirs({ volume, peers, host }: CatalogState): HeirChange[] {
  const handovers = host.handovers?.()
  if (!volume || !handovers) return []
  const recorded = Object.keys(volume.heirs ?? {}).map((number) => peers.peerOf(Number(number)))
  return [...new Set<PeerId>([...recorded, ...handovers.keys()])].flatMap((member) => {
    const [number, heir] = [peers.find(member), handovers.get(member)?.heir ?? member]
    return number === undefined || peers.peerOf(currentOwner(volume, number)) === heir ? [] : { member, heir }
  })
}

/** On the leader, throws unless its roster calls for this change. */
export function admitHeir(state: CatalogState, { member, heir }: HeirChange): void {
  if (!pendingHeirs(state).some((change) => change.member === member && change.heir === heir))
    throw new RoostError('DENIED', "the grid's roster does not call for this handover")
}

export function setHeir(state: CatalogState, { member, heir }: HeirChange): CatalogReply {
  const volume = state.requireVolume()
  const number = state.peers.numberOf(member)
  const { [number]: _earlier, ...others } = volume.heirs ?? {}
  if (Object.keys(others).length >= HEIRS_COUNT_MAX)
    throw new RoostError('EDQUOT', `a volume can record at most ${HEIRS_COUNT_MAX} handovers`)
  const heirs = heir === member ? others : { ...others, [number]: state.peers.numberOf(heir) }
  state.rows.volume.set('', { ...volume, heirs })
  return { type: 'done' }
}
