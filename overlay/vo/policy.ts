import type { PeerId } from '../env/index.ts'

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
    readonly attributes: Readonly<Record<string, string | number | boolean | { readonly member: PeerId }>>
  }
}

/**
 * The VO's access policy. Changes reach nodes at different times, so a replicated state machine must not depend on it.
 */
export interface Policy {
  /**
   * Declares the plugin's actions and resources as a Cedar schema, which may refer to `Member`. Policies are validated
   * against it.
   */
  declare(schema: string): void
  /** Throws `DENIED` if this node's current policy forbids the request or cannot be evaluated. */
  authorize(request: PolicyRequest): void
  /** @deprecated Use `authorize`. */
  demand(request: PolicyRequest): void
}
