export { listAttributes } from './attributes.ts'
export { warnOfUnknownNames } from './columns.ts'
export { find } from './find.ts'
