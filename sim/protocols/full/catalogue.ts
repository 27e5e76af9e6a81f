import type { Attributes } from '../../../overlay/attributes/index.ts'
import { peerKey, versionHash } from '../../../overlay/descriptor/index.ts'
import type { PeerId, Runtime } from '../../../overlay/env/index.ts'
import type { Profile } from '../protocol.ts'

/** Names one version of a machine's record. */
export interface Version {
  readonly peer: PeerId
  readonly sequence: number
}

/** A machine's signed description. The higher sequence number wins. */
export interface MemberRecord extends Profile, Version {
  readonly signature: Uint8Array
}

/** The length of an entry's hash. Its leading bits select a bucket of anti-entropy and a subgroup of a broadcast. */
export const HASH_BITS = 31

/** A record with its place in the catalogue. The private fields are not sent. */
export class Entry implements MemberRecord {
  readonly #index: number
  readonly #hash: number
  readonly #versions: readonly Entry[]
  readonly peer: PeerId
  readonly sequence: number
  readonly addresses: readonly string[]
  readonly attributes: Attributes
  readonly signature: Uint8Array

  constructor(record: MemberRecord, index: number, versions: readonly Entry[]) {
    this.#index = index
    this.#hash = versionHash(peerKey(record.peer), record.sequence) >>> (32 - HASH_BITS)
    this.#versions = versions
    this.peer = record.peer
    this.sequence = record.sequence
    this.addresses = record.addresses
    this.attributes = record.attributes
    this.signature = record.signature
  }

  get index(): number {
    return this.#index
  }

  get hash(): number {
    return this.#hash
  }

  /** All entries of the same machine. */
  get versions(): readonly Entry[] {
    return this.#versions
  }
}

/**
 * Stores each record of a run once, so that a node's table takes one byte per record. It only saves memory: a node reads
 * it through its `MemberTable`, which hides the records that the node has not received.
 */
export class Catalogue {
  readonly #sorted: Entry[] = []
  readonly #byPeer = new Map<PeerId, Entry[]>()

  /** All entries, in order of hash. */
  get sorted(): readonly Entry[] {
    return this.#sorted
  }

  /** Signs a record of the runtime's own machine. */
  sign(profile: Profile, sequence: number, { crypto }: Runtime): Entry {
    const versions = this.#byPeer.get(profile.peer) ?? []
    const signature = crypto.sign('member', { ...profile, sequence })
    const entry = new Entry({ ...profile, sequence, signature }, this.#sorted.length, versions)
    versions.push(entry)
    this.#byPeer.set(profile.peer, versions)
    this.#sorted.splice(this.rankOf(entry.hash), 0, entry)
    return entry
  }

  versionsOf(peer: PeerId): readonly Entry[] {
    return this.#byPeer.get(peer) ?? []
  }

  /** Returns the entry for a record or death notice in a message. */
  entryOf(version: Version): Entry {
    if (version instanceof Entry) return version
    return this.versionsOf(version.peer).find(({ sequence }) => sequence === version.sequence)!
  }

  /** Returns the number of entries with a lower hash. */
  rankOf(hash: number): number {
    let [low, high] = [0, this.#sorted.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#sorted[middle]!.hash < hash) low = middle + 1
      else high = middle
    }
    return low
  }
}
