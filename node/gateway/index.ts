export { ClientDiscovery } from './client-discovery.ts'
export { readClientMode, saveClientMode } from './client-mode.ts'
export { clientSurface } from './client-surface.ts'
export { startClientDiscovery } from './start.ts'
