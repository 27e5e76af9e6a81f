export { findDialect, hasDialectDirectives, noteIgnoredDialects, readDialect, type DialectJob } from './dialects.ts'
