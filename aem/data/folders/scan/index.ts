export { HashCache } from './hash-cache.ts'
export { expandInputs, type LocalInput } from './input-patterns.ts'
export { LocalSnapshot } from './local-snapshot.ts'
export {
  isPrivate,
  localFile,
  selectFiles,
  type EarlierResults,
  type Selection,
  type SelectOptions,
} from './selection.ts'
export { settleDirectories, type SettledSelection } from './empty-directories.ts'
export { ignoredIn } from './ignore-rules.ts'
export { gitEnvironment, repositoryOf, type Head, type Repository } from './repository.ts'
export { isCredential } from './credentials.ts'
