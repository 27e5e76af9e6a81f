export { startTransport, type Transport, type TransportDependencies } from './transport.ts'
