export * from './registry.ts'
export * from './replica-placement.ts'
export * from './zones.ts'
export * from './voter-choice.ts'
