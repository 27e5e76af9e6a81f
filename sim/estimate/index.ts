export { checkFit, LONG_MS, type Memory, memoryOfMachine, roughText } from './fit.ts'
export { type Cost, estimateCost, MODELS, type RunSize } from './model.ts'
