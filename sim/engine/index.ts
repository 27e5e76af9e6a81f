export { rngFor, type Purpose } from './rng.ts'
export { ignoreEvents } from './protocol-env.ts'
export type { Operation } from './cause.ts'
export type { Disk } from './disk.ts'
export { DiskTimers, diskWire } from './disk-timers.ts'
export type { Check } from './invariants.ts'
export type { Counts } from './kernel.ts'
export {
  constantLatency,
  coordinateLatency,
  LATENCY_MS_MAX,
  parseLatency,
  uniformLatency,
  type Latency,
  type LatencyByName,
} from './latency.ts'
export type { Network, NetworkOptions } from './network.ts'
export type { Mount, NodeHost } from './node.ts'
export { type Codec, deepFreeze } from './codec-mode.ts'
export { AWAY, Simulation, type NodeOptions, type SentMessage, type SimulationOptions } from './simulation.ts'
export type { Traffic } from './traffic.ts'
export type { UplinkOptions, Uplinks } from './uplinks.ts'
export {
  collectByHeapSize,
  collectEarly,
  collectIntoHoles,
  fillNarrowHolesFirst,
  inlineWholeEvents,
} from './memory/tuning.ts'
