export { Reconnection, RECONNECT_HINT } from './reconnection.ts'
