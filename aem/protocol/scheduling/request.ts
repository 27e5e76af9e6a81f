/** An amount of cores, memory and specific GPUs. */
export interface Resources {
  readonly cores: number
  readonly memoryBytes: number
  readonly gpus?: GpuShares | undefined
}

/** Parts of GPUs by device id, out of `WHOLE_GPU` each. */
export type GpuShares = Readonly<Record<string, number>>

/** The number of parts in one GPU. Shares are whole numbers, so that sums are exact, and a part is less than a byte. */
export const WHOLE_GPU = 2 ** 40

/** The resources that a unit needs, with GPUs that are yet to be chosen by `assignGpus`. */
export interface Demand extends Resources {
  readonly gpuChoice?: GpuChoice | undefined
}

export interface GpuChoice {
  /** The share that the unit would take of each suitable device. */
  readonly options: GpuShares
  /** How many devices the unit needs. With `all`, it takes those that are available, if any. */
  readonly count: number | 'all'
}

/** A unit in a node's queue. Its values were validated on arrival, and it needs at least 1 core. */
export interface UnitRequest extends Demand {
  readonly unitId: string
  readonly owner: string
  /** The member who answers for the requesting node. Unlike `owner`, it cannot be made up. Default: `owner`. */
  readonly sponsor?: string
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
  /** Set if the unit starts only on resources that are free at its turn. Nothing is reserved for it. */
  readonly isStandby?: boolean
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

export function fits(needed: Demand, free: Resources): boolean {
  return needed.cores <= free.cores && needed.memoryBytes <= free.memoryBytes && gpusFit(needed, free)
}

function gpusFit({ gpus, gpuChoice }: Demand, free: Resources): boolean {
  if (gpuChoice) return gpuChoice.count === 'all' || availableIn(gpuChoice.options, free).length >= gpuChoice.count
  return !gpus || availableIn(gpus, free).length === Object.keys(gpus).length
}

/** Restricts a unit's choice of GPUs to those that are available within `limit`. */
export function narrowGpus<Needed extends Demand>(needed: Needed, limit: Resources): Needed {
  const { gpuChoice } = needed
  if (!gpuChoice) return needed
  return { ...needed, gpuChoice: { ...gpuChoice, options: Object.fromEntries(availableIn(gpuChoice.options, limit)) } }
}

/** Chooses the GPUs of a unit that fits in `free`. The fullest devices go first, which keeps others whole. */
export function assignGpus<Needed extends Demand>(needed: Needed, free: Resources): Needed {
  if (!needed.gpuChoice) return needed
  const { options, count } = needed.gpuChoice
  const fullestFirst = availableIn(options, free).sort(([one], [other]) => shareIn(free, one) - shareIn(free, other))
  const chosen = count === 'all' ? fullestFirst : fullestFirst.slice(0, count)
  return { ...needed, gpus: Object.fromEntries(chosen), gpuChoice: undefined }
}

/** Describes a shortage of GPUs as `2 GPUs requested, 1 free`, ending in `state`. Returns undefined if there is none. */
export function gpuShortage(needed: Demand, free: Resources, state = 'free'): string | undefined {
  if (gpusFit(needed, free)) return undefined
  const { count = 'all', options = {} } = narrowGpus(needed, free).gpuChoice ?? {}
  if (count === 'all') return `its GPUs are not ${state}`
  return `${count} ${count === 1 ? 'GPU' : 'GPUs'} requested, ${Object.keys(options).length} ${state}`
}

export function shareIn({ gpus }: Resources, id: string): number {
  return gpus?.[id] ?? 0
}

function availableIn(shares: GpuShares, free: Resources): [id: string, share: number][] {
  return Object.entries(shares).filter(([id, share]) => share <= shareIn(free, id))
}

export function plus(one: Resources, other: Resources): Resources {
  return combine(one, other, add)
}

export function minus(one: Resources, other: Resources): Resources {
  return combine(one, other, subtract)
}

/** Returns the smaller amount of each resource, but not less than 0. */
export function leastOf(one: Resources, other: Resources): Resources {
  return combine(one, other, (first, second) => Math.max(0, Math.min(first, second)))
}

/** Strips all other fields from an object that has resources. */
export function resourcesOf({ cores, memoryBytes, gpus }: Resources): Resources {
  return gpus ? { cores, memoryBytes, gpus } : { cores, memoryBytes }
}

const add = (one: number, other: number): number => one + other
const subtract = (one: number, other: number): number => one - other

function combine(one: Resources, other: Resources, operate: (one: number, other: number) => number): Resources {
  const cores = operate(one.cores, other.cores)
  const memoryBytes = operate(one.memoryBytes, other.memoryBytes)
  if (!one.gpus && !other.gpus) return { cores, memoryBytes }
  const ids = Object.keys({ ...one.gpus, ...other.gpus })
  const gpus = Object.fromEntries(ids.map((id) => [id, operate(shareIn(one, id), shareIn(other, id))]))
  return { cores, memoryBytes, gpus }
}
