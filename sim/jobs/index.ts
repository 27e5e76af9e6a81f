export { JobNodes, userId, type Running } from './job-nodes.ts'
export { isFrozen, Machine, usedMs, type MachineBugs, type Process } from './machine.ts'
export { ALWAYS, FINALLY, type JobsGrid } from './invariants.ts'
export { SimulatedResults, type ResultBugs } from './results.ts'
