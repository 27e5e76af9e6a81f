import type { PeerId } from '../env/index.ts'

/** Somebody wants to do something to something: the principal, action and resource of Cedar. */
export interface PolicyRequest {
  readonly member: PeerId
  /** As the plugin has declared it: `fs.write`. */
  readonly action: string
  readonly resource: {
    /** The entity type, and its name: `Volume`, `home`. */
    readonly type: string
    readonly id: string
    /** Numbers are whole. */
    readonly attributes: Readonly<Record<string, string | number | boolean | { readonly member: PeerId }>>
  }
}

/** What the VO forbids its members. It changes while nodes run, and reaches each in its own time: nothing that is replicated may rest on it. */
export interface Policy {
  /** Says which actions and resources this plugin asks about, as a Cedar schema in which `Member` is known. Policies are checked against it. */
  declare(schema: string): void
  /** `DENIED` where the policy that this node holds forbids it, or cannot be evaluated. */
  authorize(request: PolicyRequest): void
  /** @deprecated Use `authorize`. */
  demand(request: PolicyRequest): void
}
