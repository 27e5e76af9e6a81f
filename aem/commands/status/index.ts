export { registerStatus } from './register.ts'
export { show } from './show.ts'
export { whyNot } from './why.ts'
