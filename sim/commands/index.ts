export { examples, type Session, type SimCommandHost, usage } from './flags.ts'
export { addRun } from './run.ts'
export { addSweep } from './sweep.ts'
