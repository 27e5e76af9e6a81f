// This engine stands in for re2js, which lacks parts of PCRE that ClassAds use: `{,n}`, the option `x`, and `$` before a
// final line break. re2js also cannot stop compiling at a limit, and patterns come from other members.
export { programFor, type Program } from './program.ts'
export { search, type Match, type SearchOptions } from './search.ts'
export { PatternFault, type PatternOptions } from './syntax.ts'
