import { shape, type PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'

/** The maximum length of a policy in UTF-16 units, enough to list 1,000 members individually. */
export const POLICY_CHARS_MAX = 65_536

/** The time limit that rules see for a job without one: about 68 years, so that any upper bound catches it. */
export const NO_TIME_LIMIT_SECONDS = 2 ** 31 - 1

/** The members' names in a policy, with the keys that they stood for when it was set. */
export const pinnedNamesShape = shape.list(shape.record({ name: shape.text(256), id: shape.peerId }), 1_024)

/** An authorisation request: Cedar's principal, action and resource. */
export interface PolicyRequest {
  readonly member: PeerId
  /** An action that the plugin has declared, such as `fs.write`. */
  readonly action: string
  readonly resource: {
    /** The entity type, such as `Volume`. `id` is the entity's name, such as `home`. */
    readonly type: string
    readonly id: string
    /** The resource's attributes. Numbers must be integers. */
    readonly attributes: Readonly<
      Record<string, string | number | boolean | readonly string[] | { readonly member: PeerId }>
    >
  }
}

/**
 * The VO's access policy. Changes reach nodes at different times, so a replicated state machine must not depend on it.
 */
export interface Policy {
  /** Absent on hosts whose policies do not cover nodes. */
  readonly placement?: PlacementPolicy
  /**
   * Declares the plugin's actions and resources as a Cedar schema, which may refer to `Member`. Policies are validated
   * against it.
   */
  declare(schema: string): void
  /** Throws `DENIED` if this node's current policy forbids the request or cannot be evaluated. */
  authorize(request: PolicyRequest): void
}

/** Why a request is denied, or undefined if it is allowed. It is a promise, which never rejects, only if it takes time. */
export type PolicyDecision = string | undefined | Promise<string | undefined>

export interface PolicyNode {
  readonly id: PeerId
  readonly attributes?: Readonly<Record<string, string | number | boolean | readonly string[]>> | undefined
}

/** Decides requests that use a node, by the grid policy and by that node's own. Decisions are cached. */
export interface PlacementPolicy {
  /** Returns why the grid policy forbids a request on every node, if it does. */
  denial(request: PolicyRequest): string | undefined
  /** Decides a request on one node. For any node but this one, the answer is a forecast. */
  denialOn(request: PolicyRequest, node: PolicyNode): PolicyDecision
  /** Returns a key that is equal for requests that can share the result of a node search. */
  classOf(request: PolicyRequest): string
  /** Calls `listener` when the grid policy, a role or a group may have changed. Returns a function that unsubscribes. */
  watch(listener: () => void): () => void
}

export function policyDenied(denial: string): RoostError {
  return new RoostError('DENIED', denial, {
    hint: 'see `roost vo policy show` and `roost vo policy explain`; admins set the grid policy',
    data: { isPolicy: true },
  })
}

/** Returns whether an error, possibly from another node, came from `policyDenied`. */
export function isPolicyDenial(thrown: unknown): boolean {
  return thrown instanceof RoostError && thrown.data?.['isPolicy'] === true
}
