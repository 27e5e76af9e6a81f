export {
  type ChosenProtocol,
  defineProtocol,
  parameterNames,
  PROTOCOL_NAMES,
  readProtocol,
  readTuning,
} from './choice.ts'
export {
  type Deployment,
  type DiscoveryNode,
  type DiscoveryProtocol,
  type FindRequest,
  type Found,
  type GridSetup,
  type NodeContext,
  type ParameterRange,
  type Profile,
  CALL_OPTIONS,
  type ServerContext,
} from './protocol.ts'
export { type RoostParameter, type Tuning, tuningFor } from './roost.ts'
export { callWire, messageWire } from './wires.ts'
