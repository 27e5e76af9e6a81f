export { connectTcp } from './connect.ts'
export { pathOf, socketOf } from './duplex-connection.ts'
export { SocketTransport } from './socket-transport.ts'
