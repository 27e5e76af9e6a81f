export { isCondor, parseCondor } from './condor.ts'
