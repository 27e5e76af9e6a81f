export { registerSlurm } from './register.ts'
