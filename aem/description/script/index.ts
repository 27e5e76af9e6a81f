export { isScript } from './directives.ts'
export { parseScript } from './script.ts'
export { hasForeignDirectives } from './foreign-directives.ts'
