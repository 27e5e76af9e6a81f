export { permittedNodes, type PermissionPorts, type PrivateJob } from './permitted-nodes.ts'
