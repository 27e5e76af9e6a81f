/** An amount of cores and memory. */
export interface Resources {
  readonly cores: number
  readonly memoryBytes: number
}

/** A unit in a node's queue. Its values were validated on arrival, and it needs at least 1 core. */
export interface UnitRequest extends Resources {
  readonly unitId: string
  readonly owner: string
  /** The unit's time limit, if it has one. */
  readonly limitMs?: number
  /** A higher priority goes first, regardless of fair share. */
  readonly priority: number
  /** When the unit started to wait, by the node's clock. */
  readonly queuedAtMs: number
  /** Set if the unit must start together with units on other nodes. */
  readonly gang?: Gang
  /** When the gang's other nodes will be ready. Resources are reserved from then on, and backfilled until then. */
  readonly notBeforeMs?: number
}

/**
 * A gang's identity. Like its priority, it must be equal on all nodes and constant while it waits, so that all nodes
 * order gangs alike (`queue-order.ts`).
 */
export interface Gang {
  readonly jobId: string
  /** When the gang started to wait, by its controller's clock. */
  readonly sinceMs: number
}

/** A unit that has resources allocated on the node. */
export interface Occupied extends Resources {
  readonly unitId: string
  readonly startedAtMs: number
  /** When the unit's time limit expires. */
  readonly endsByMs?: number
}

export function fits(needed: Resources, free: Resources): boolean {
  return needed.cores <= free.cores && needed.memoryBytes <= free.memoryBytes
}

export function plus(one: Resources, other: Resources): Resources {
  return { cores: one.cores + other.cores, memoryBytes: one.memoryBytes + other.memoryBytes }
}

export function minus(one: Resources, other: Resources): Resources {
  return { cores: one.cores - other.cores, memoryBytes: one.memoryBytes - other.memoryBytes }
}
