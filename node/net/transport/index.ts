export { connectTcp } from './connect.ts'
export { forwarderOf, pathOf, socketOf, trafficOf, viaOf, type Traffic } from './duplex-connection.ts'
export { MemoryNetwork } from './memory.ts'
export { SocketTransport, type MakeTransport } from './socket-transport.ts'
