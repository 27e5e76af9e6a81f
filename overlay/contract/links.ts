import type { PeerId } from '../env/index.ts'
import type { Throughput } from '../neighbours/index.ts'

/** What this node has learned about its network links since it started. Reading it sends nothing. */
export interface Links {
  get(peer: PeerId): Link
  /** Lists the links with at least one known figure. */
  list(): readonly Link[]
  /** Returns a meter for one connection that a plugin has to an authenticated peer, outside libp2p. */
  meter(peer: PeerId): LinkMeter
  /** Returns the third node through which a peer is connected, if there is no direct connection. */
  viaOf?(peer: PeerId): PeerId | undefined
  /** Tests the link to a peer that is slow to answer outside libp2p. If it is broken, `viaOf` changes within seconds. */
  check?(peer: PeerId): void
}

/** The link from this node to another. An unknown figure is undefined. */
export interface Link {
  readonly peer: PeerId
  /** The shortest recent round trip. */
  readonly roundTripMs?: number | undefined
  readonly send?: LinkRate | undefined
  readonly receive?: LinkRate | undefined
}

export interface LinkRate extends Throughput {
  /** The Unix time of the newest sample. */
  readonly atMs: number
}

/** Counts bytes as they arrive. `isMidMessage` says that the peer has already written more. */
export type LinkMeter = (bytes: number, isMidMessage: boolean) => void
