export { callerOf, HTTP_PROTOCOL, HttpClient, HttpServer, SOCKETS_PER_PEER_MAX } from './http.ts'
export {
  joinStreams,
  openTunnel,
  TUNNEL_PROTOCOL,
  TUNNELS_PER_PEER_MAX,
  TunnelServer,
  type ConnectTunnel,
} from './tunnel.ts'
