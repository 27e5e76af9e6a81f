export { type ChosenProtocol, defineProtocol, PROTOCOL_NAMES, readProtocol } from './choice.ts'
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
export { callWire, messageWire } from './wires.ts'
