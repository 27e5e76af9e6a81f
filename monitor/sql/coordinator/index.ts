export { Coordinator } from './coordinator.ts'
export { gridNodes } from './grid-nodes.ts'
