export {
  findDialect,
  linesOf,
  hasDialectDirectives,
  noteIgnoredDialects,
  readDialect,
  type DialectJob,
} from './dialects.ts'
