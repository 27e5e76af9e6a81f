export { diskError } from './disk-error.ts'
export { isSafeName, isWithin, NAME_CHARS_MAX, resolveWithin } from './names.ts'
export { missingOutputs } from './missing-outputs.ts'
export { matchPaths } from './glob.ts'
