import type { Command } from 'commander'
import { RoostError } from '../../../overlay/index.ts'

export const PATH = 'VOLUME:/PATH'

/** Splits arguments into the sources and the destination, which comes last. */
export function splitDestination(
  paths: readonly string[],
  otherwise?: string,
): [sources: readonly string[], target: string] {
  if (paths.length === 1 && otherwise !== undefined) return [paths, otherwise]
  if (paths.length > 1) return [paths.slice(0, -1), paths.at(-1)!]
  throw new RoostError('USAGE', 'missing destination')
}

/**
 * Parses a non-negative integer. Returns `NaN` for invalid input, so that the command can name the option in its error.
 */
export function wholeNumber(value: string): number {
  return /^\d{1,15}$/.test(value) ? Number(value) : NaN
}

export function withMirroring(command: Command): Command {
  return command
    .option('--delete', 'delete files in the destination that the source does not have')
    .option('--force', 'let a file or link replace a directory that is not empty')
    .option('-n, --dry-run', 'list the changes without making them')
    .option('-v, --verbose', 'list each change')
}
