import type { PeerId, Plain } from '../env/index.ts'
import type { Handover } from '../roster/index.ts'
import type { KeyedVolumeGrant, TokenScope, NamedQueue } from '../vo/index.ts'

/** The sender of a request and the listener on which it arrived. */
export interface Caller {
  /** A `guest` is another Unix user of a shared daemon. Use `isOwner` to test for the machine's owner. */
  readonly via: 'process' | 'socket' | 'loopback' | 'peer' | 'job' | 'guest'
  /** The member behind a local request: the daemon's own, if it has one, or the one that a guest has proved to be. */
  readonly member?: Member | undefined
  /** The request with which a guest has proved that. It shows other nodes that the guest uses this daemon. */
  readonly proof?: SignedStatement | undefined
  /** The limits of a request that came with a scoped API token. */
  readonly scopes?: readonly TokenScope[] | undefined
  /** The sending node, for requests from a peer. */
  readonly peer?: PeerId
  /** The sending job, for requests on a unit's socket. */
  readonly job?: JobCaller
}

/** A unit of a job that runs on this node. */
export interface JobCaller {
  readonly id: string
  readonly unit: string
  /** The member who submitted the job. */
  readonly owner?: string
  /** The volumes that its owner has opened to the job's programs. A grant may contain a key, so never log it. */
  readonly grants?: readonly KeyedVolumeGrant[]
}

/** A request for a user to sign. The fields other than `body` limit it to one purpose and a short time. */
export interface Statement {
  /** The requested action, such as `job.submit` or `job.cancel`. */
  readonly action: string
  readonly body: Plain
  /**
   * Unix time of signing. With the 16-byte `nonce` it prevents replay: a request is accepted once, within
   * `STATEMENT_AGE_MS_MAX`.
   */
  readonly atMs: number
  readonly nonce: Uint8Array
}

/** A signed request, with the certificate that identifies the signer. */
export interface SignedStatement {
  readonly statement: Statement
  /** The member's id: the peer id form of their first ed25519 public key. */
  readonly signer: string
  /** The id of the signing key, if it is that of a login. */
  readonly login?: string
  /** The X.509 certificate of the signing key, DER-encoded. */
  readonly certificate: Uint8Array
  readonly signature: Uint8Array
}

/** A member of the VO, as named in their certificate. */
export interface Member {
  readonly id: string
  readonly name: string
  /** The key that signed the request, if it is not the member's first key. */
  readonly login?: string
}

export interface MemberProfile extends Member {
  readonly role: 'admin' | 'member' | 'node'
  readonly groups: readonly string[]
}

/** The members that this node knows, including revoked ones. People choose their own names, so store ids. */
export interface Members {
  get(id: string): MemberProfile | undefined
  list(): readonly MemberProfile[]
  /** Returns the ids of a node's owners. A node-only machine has none. */
  ownersOf?(node: PeerId): readonly string[]
  /** Returns whether a member uses a node's daemon, as its owner or as a guest. */
  usesNode?(member: string, node: PeerId): boolean
  /** Returns the id of the member who answers for a node: its owner, or else its inviter. */
  sponsorOf(node: PeerId): string | undefined
  /** Returns the roster's current nodes, without clients, whether they are up or not. */
  nodes?(): readonly { readonly id: PeerId; readonly name: string }[]
  /** Returns the roster's named queues. */
  queues?(): readonly NamedQueue[]
  /** Finds one member by name, id or part of an id. Throws `MEMBER_NOT_FOUND` or `ID_AMBIGUOUS`. */
  resolve(nameOrId: string): MemberProfile
  /** Calls `listener` after each change to the roster. Returns a function that unsubscribes. */
  watch(listener: () => void): () => void
}

export interface Trust {
  /** Absent on hosts that have no roster. */
  readonly members?: Members
  /** Fingerprint of the VO's authority: SHA-256 of its public key, 64 hexadecimal digits. */
  readonly vo: string
  /** The member id of the user who runs this node; a service may have none. It changes at a login or logout. */
  readonly user?: string | undefined
  /**
   * Verifies a signed request and returns the signer. Throws `MESSAGE_MALFORMED` for an invalid structure, then, in
   * order: `CREDENTIAL_INVALID` or `CREDENTIAL_EXPIRED`, `SIGNATURE_INVALID`, and `DENIED` for a different action. With
   * `fresh`, also throws `STATEMENT_STALE` for an old or replayed request and `BUSY` if the nonce cache is full.
   * `job` is the id of a submission, which stays valid if a handover lists it.
   */
  check(signed: SignedStatement, action: string, options: { readonly fresh: boolean; readonly job?: string }): Member
  /**
   * Verifies a signed setting that outlasts its certificate and session, such as an alert rule. Both must have been
   * valid at its date, and the signer must still be a member. Throws the errors of `check`.
   */
  checkLasting?(signed: SignedStatement, action: string): Member
  /** Returns whether a key has a member's admin rights now. An admin's other sessions and former keys do not. */
  isAdminKey?(member: string, key: string): boolean
  /** Returns the members whose volumes and jobs belong to someone else now. */
  readonly handovers?: () => ReadonlyMap<string, Handover>
  /**
   * Throws unless a key may sign for a member; `check` includes this. `stored` describes a request that was signed
   * earlier. If a job needs it, it stays valid after a logout.
   */
  requireSession?(member: string, key: string, stored?: Pick<Statement, 'action' | 'atMs'>): void
  /** Returns the Unix time at which a job's verified request expires, unless its signer logs out or is removed first. */
  expiryOf?(signed: SignedStatement): number
  /**
   * Returns the members who may no longer use the grid, for whom `check` throws `CREDENTIAL_REVOKED` or `DENIED`. Each
   * has the Unix time until which their running jobs may continue.
   */
  removed?(): ReadonlyMap<string, number>
  /** Returns whether a node has been removed from the grid. A plugin needs this only for listeners of its own. */
  isNodeRemoved?(node: PeerId): boolean
  /** Returns whether an admin has removed a node by force while it was down, and so declared that it runs nothing. */
  isNodeDead?(node: PeerId): boolean
}
