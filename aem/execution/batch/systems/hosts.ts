import type { Cluster } from '../batch-system.ts'

/** The resources of one batch host. */
export interface Host {
  readonly cores: number
  readonly freeCores: number
  readonly memoryBytes: number
  readonly freeMemoryBytes: number
}

/**
 * Sums the hosts' resources, which are zero if the partition does not exist. Memory counts as free only on hosts with a
 * free core.
 */
export function clusterOf(partition: string | undefined, all: readonly Host[], queuedCount: number): Cluster {
  const hosts = partition === undefined ? [] : all
  const sum = (amount: (host: Host) => number): number => hosts.reduce((total, host) => total + amount(host), 0)
  const sizes = hosts.map(({ memoryBytes }) => memoryBytes)
  return {
    partition,
    cores: sum(({ cores }) => cores),
    freeCores: sum(({ freeCores }) => freeCores),
    hostCores: Math.max(0, ...hosts.map(({ cores }) => cores)),
    ...(sizes.length > 0 && sizes.every((bytes) => bytes > 0) && { hostMemoryBytes: Math.max(...sizes) }),
    memoryBytes: sum(({ memoryBytes }) => memoryBytes),
    freeMemoryBytes: sum(({ freeCores, freeMemoryBytes }) => freeCores && freeMemoryBytes),
    queuedCount,
  }
}
