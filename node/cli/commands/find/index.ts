export { listAttributes } from './attributes.ts'
export { find } from './find.ts'
