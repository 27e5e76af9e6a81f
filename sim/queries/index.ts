export { queryOf, readQueries, readWant } from './file.ts'
export { generateQueries, type GenerateOptions } from './generate.ts'
export { WANT_ALL, type SimulatedQuery } from './query.ts'
export { translatePredicate } from './translate.ts'
