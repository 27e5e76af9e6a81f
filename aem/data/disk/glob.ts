import { globSync } from 'node:fs'
import { RoostError } from '../../../overlay/index.ts'
import { isWithin } from './names.ts'

/** Returns the paths that match a pattern. Throws `NODE_TOO_OLD` in a program that uses the client on Node.js 20. */
export function matchPaths(pattern: string, cwd: string = process.cwd()): string[] {
  if (typeof globSync === 'function') return globSync(pattern, { cwd })
  throw new RoostError('NODE_TOO_OLD', `the pattern ${pattern} needs Node.js 22 or newer`, {
    hint: 'upgrade Node.js, or name the files or their directory',
  })
}

/**
 * Returns the patterns of `stage.out` that must match and do not: all of them if nothing was found, or else the plain
 * names. `isWholeJob` is false if other units may have written those. `{NAME,}` is optional.
 */
export function missingOutputs(patterns: readonly string[], found: readonly string[], isWholeJob: boolean): string[] {
  const required = patterns.filter((pattern) => !pattern.endsWith(',}'))
  if (found.length === 0) return required
  const isMissing = (path: string): boolean => !/[*?[{\\]/.test(path) && !found.some((name) => isWithin(name, path))
  return isWholeJob ? required.filter(isMissing) : []
}

/** Describes the result of `missingOutputs`. */
export function missingOutputsText(missing: readonly string[]): string {
  return `output file ${missing.map((name) => JSON.stringify(name)).join(' or ')} was not found`
}
