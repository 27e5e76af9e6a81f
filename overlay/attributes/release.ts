import type { Attributes } from './attributes.ts'

/** Returns the version of roost that a node runs, or undefined if its attributes do not tell. */
export function releaseOf({ RoostVersion: version }: Attributes): string | undefined {
  return typeof version === 'string' ? version : undefined
}
