export { DIRECT_PROTOCOL, DirectConnector, KEYS_PER_CONNECTION_MAX } from './connector.ts'
