export { connectTcp } from './connect.ts'
export { forwarderOf, pathOf, socketOf, trafficOf, viaOf, type Traffic } from './duplex-connection.ts'
export { SocketTransport } from './socket-transport.ts'
