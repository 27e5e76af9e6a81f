import { BoundedMap, RoostError } from '../../../overlay/index.ts'
import type { PeerId } from '../../../overlay/index.ts'

/** Records the peers that serve a protocol only in other versions. The version is the last part of a protocol id. */

/** How long a mismatch is reported after it last occurred. */
const MISMATCH_MS = 600_000
/** The maximum number of reported mismatches. The oldest is evicted. */
const MISMATCHES_COUNT_MAX = 256

/** A protocol that this node and a peer both support, but with no version in common. */
export interface VersionMismatch {
  readonly peer: PeerId
  /** This node's protocol ids, newest first. */
  readonly ours: readonly string[]
  readonly theirs: readonly string[]
}

export interface VersionsDependencies {
  readonly nowMs: () => number
  /** Called once for each mismatch, and again if it recurs after expiring. */
  readonly onMismatch: (mismatch: VersionMismatch) => void
}

export class Versions {
  readonly #dependencies: VersionsDependencies
  readonly #mismatches = new BoundedMap<string, VersionMismatch & { readonly lastMs: number }>(MISMATCHES_COUNT_MAX)

  constructor(dependencies: VersionsDependencies) {
    this.#dependencies = dependencies
  }

  /** Records a version mismatch with a peer. */
  mismatch(peer: PeerId, ours: readonly string[], theirs: readonly string[]): void {
    const key = `${peer} ${nameOf(ours[0]!)}`
    const mismatch = { peer, ours, theirs, lastMs: this.#dependencies.nowMs() }
    const isNew = this.#live(this.#mismatches.get(key)) === undefined
    this.#mismatches.renew(key, mismatch)
    if (isNew) this.#dependencies.onMismatch({ peer, ours, theirs })
  }

  /** Returns the recent version mismatches. */
  mismatches(): readonly VersionMismatch[] {
    return [...this.#mismatches.values()].filter((mismatch) => this.#live(mismatch) !== undefined)
  }

  #live<Kept extends { readonly lastMs: number }>(mismatch: Kept | undefined): Kept | undefined {
    return mismatch !== undefined && this.#dependencies.nowMs() - mismatch.lastMs < MISMATCH_MS ? mismatch : undefined
  }
}

/** Creates the `PROTOCOL_UNKNOWN` error for a peer that supports none of our versions. */
export function mismatchError(peer: PeerId, ours: readonly string[], theirs: readonly string[]): RoostError {
  const name = nameOf(ours[0]!)
  const supports =
    theirs.length === 0 ? `does not support ${name}` : `supports ${versionsText(theirs)} of ${name}, but not ours`
  return new RoostError('PROTOCOL_UNKNOWN', `${peer} ${supports} (${versionsText(ours)})`, {
    data: { peer, ours, theirs },
    ...(theirs.length > 0 && { hint: mismatchHint(ours, theirs) }),
  })
}

/** Returns a hint that says which of the two nodes to upgrade. */
export function mismatchHint(ours: readonly string[], theirs: readonly string[]): string {
  const isOlder = versionOf(ours[0]!) < versionOf(theirs[0]!)
  return `upgrade roost ${isOlder ? 'on this machine' : 'on the peer'}; consecutive versions are compatible`
}

/** Strips the version from a protocol id: `/roost/sampling/1` becomes `/roost/sampling`. */
export function nameOf(id: string): string {
  return id.slice(0, Math.max(0, id.lastIndexOf('/')))
}

export function versionsText(ids: readonly string[]): string {
  const versions = ids.map((id) => id.slice(id.lastIndexOf('/') + 1))
  return `version${versions.length === 1 ? '' : 's'} ${versions.join(' and ')}`
}

function versionOf(id: string): number {
  return Number(id.slice(id.lastIndexOf('/') + 1))
}
