export { layOut, type NodeResources, type Share } from './layout.ts'
export { readStep, type Step } from './step.ts'
export { StepScripts } from './step-script.ts'
