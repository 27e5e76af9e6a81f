export { declaredLabel, labelOf, sectionOf, styleOf } from './lookup.ts'
