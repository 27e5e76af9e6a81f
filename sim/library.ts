/** `roost-grid/sim`: runs the simulator from a script, and defines protocols and scenarios for it. */
export type { Attributes } from '../overlay/attributes/index.ts'
export type { CallEnv, CallWire, Env, PeerId, Protocol, ProtocolHost, Rng, Wire } from '../overlay/env/index.ts'
export { pick, sample, shuffle } from '../overlay/env/index.ts'
export { RoostError } from '../overlay/error/index.ts'
export { Simulation } from './engine/index.ts'
export type { Report } from './play.ts'
export {
  callWire,
  defineProtocol,
  type Deployment,
  type DiscoveryNode,
  type DiscoveryProtocol,
  type FindRequest,
  type Found,
  type GridSetup,
  messageWire,
  type NodeContext,
  type ParameterRange,
  type Profile,
  type ServerContext,
} from './protocols/index.ts'
export { WANT_ALL } from './queries/index.ts'
export type { ReportStyle } from './report/index.ts'
export type { Scenario, ScenarioContext, Section, Sections } from './scenario/index.ts'
export type { QueryRun } from './scenario/overlay/query-run.ts'
export { DISCOVERY_SETTINGS, startDiscovery } from './scenario/overlay/selection.ts'
export { defineScenario } from './settings.ts'
export { simulate, type SimulateOptions } from './simulate.ts'
