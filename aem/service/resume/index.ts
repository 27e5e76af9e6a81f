export { LazySavedFiles } from './lazy-saved-files.ts'
