export { Reachability } from './reachability.ts'
export { FORWARD_PROTOCOL, Forwarding } from './forwarding.ts'
export { Detours } from './detours.ts'
export { followBestPath } from './path-changes.ts'
