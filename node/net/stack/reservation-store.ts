import type { PeerId as Libp2pPeerId } from '@libp2p/interface'

export interface ReservedDetail {
  readonly relay: Libp2pPeerId
  readonly details: { readonly reservation: { readonly addrs: readonly Uint8Array[] } }
}

/** The parts of the circuit relay transport's reservation store that roost uses. */
export interface ReservationStore extends EventTarget {
  addRelay(relay: Libp2pPeerId, type: 'configured'): Promise<ReservedDetail>
  cancelReservations(): void
}
