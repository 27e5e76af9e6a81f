import type { Descriptor } from '../descriptor/index.ts'
import type { PeerId, Rng } from '../env/index.ts'

export interface SecureSamplingOptions {
  /** The target size of the sample. */
  readonly viewSize: number
  /**
   * How long a registration lasts. A shorter term refreshes the sample sooner but costs proportionally more messages.
   * If it is much shorter than the clock skew, registrations are missed.
   */
  readonly termMs: number
  /** How long before a term its registration is sent, so that the whole cell has it in time. */
  readonly leadMs: number
  /** The interval of the protocol's periodic work. */
  readonly cycleMs: number
  /** The anti-entropy interval, in cycles. */
  readonly exchangeCycleCount: number
  /** How long to batch registrations before pushing them. Those beyond `pushCountMax` are left to anti-entropy. */
  readonly pushMs: number
  readonly pushCountMax: number
  /** The pushes of one registration, as a share of the cell. Each hop goes to at least `pushFanout` members. */
  readonly pushShare: number
  readonly pushFanout: number
  /** The number of members that should accept a registration, using at most `pathCountMax` paths per term. */
  readonly welcomeCount: number
  readonly pathCountMax: number
  /** The maximum length of a lookup path, which limits how far an attacker can mislead it. */
  readonly hopCountMax: number
  /** How long an answer may take. */
  readonly replyTimeoutMs: number
  /** The limit on new view entries checked per cycle. One older entry is checked too. */
  readonly checkCountMax: number
  /**
   * The capacity of the registration table. A cell has about one registrant per member, or two with early arrivals.
   * This is enough unless half of a maximum-size cell consists of ids crafted to land in it.
   */
  readonly registrationCountMax: number
}

/**
 * The default secure sampling settings. A term is 60 cycles. A cell of 500 then receives two or three registrations per
 * second.
 */
export const SECURE_SAMPLING_DEFAULTS: SecureSamplingOptions = {
  viewSize: 20,
  termMs: 300_000,
  leadMs: 90_000,
  cycleMs: 5_000,
  exchangeCycleCount: 3,
  pushMs: 4_000,
  pushShare: 0.25,
  pushFanout: 2,
  pushCountMax: 128,
  welcomeCount: 3,
  pathCountMax: 12,
  hopCountMax: 6,
  replyTimeoutMs: 1_000,
  checkCountMax: 4,
  registrationCountMax: 2_048,
}

/** The part of the grid with which a node shares registrations: its home cell, or a section of it. */
export interface HomeCell {
  readonly ownKey: number
  /** The length of the key prefix that all members share; 0 in a one-cell grid. */
  readonly depth: number
  /** Whether this node has found its cell. `isReady` says whether it also knows all members. */
  readonly isSettled: boolean
  isReady(nowMs: number): boolean
  /** Returns whether the cell is known to be the whole grid. */
  isWholeGrid?(nowMs: number): boolean
  encloses(key: number): boolean
  /** Whether the cell is below its minimum size. */
  readonly isSmall: boolean
  /** The number of members, including this node. */
  readonly memberCount: number
  members(): readonly Descriptor[]
  /** Returns the members of a key's section, if it is one of this node's home cell. */
  sectionOf?(key: number): readonly Descriptor[]
  /** Returns whether a peer is in the home cell, in any section. */
  has(peer: PeerId): boolean
  /** Returns a uniformly random member, possibly this node. */
  pick(rng: Rng): Descriptor | undefined
  /** Nodes known in other cells. */
  contacts(): Iterable<Descriptor>
}
