export { BulkSockets } from './bulk-sockets.ts'
export { callerOf, HTTP_PROTOCOL, HttpClient, HttpServer, SOCKETS_PER_PEER_MAX } from './http.ts'
export {
  isComplete,
  joinStreams,
  openTunnel,
  TUNNEL_PROTOCOL,
  TUNNELS_PER_PEER_MAX,
  TunnelServer,
  tunnelSocket,
  type ConnectTunnel,
} from './tunnel.ts'
export type { StreamSocket } from './stream-socket.ts'
