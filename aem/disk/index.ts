export { diskError } from './disk-error.ts'
export { isSafeName, NAME_CHARS_MAX, resolveWithin } from './names.ts'
