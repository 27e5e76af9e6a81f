export { HashCache } from './hash-cache.ts'
export { expandInputs, type LocalInput } from './input-patterns.ts'
export { FileChanged, LocalSnapshot } from './local-snapshot.ts'
export { selectFiles, type Selection } from './selection.ts'
