import { isWithin } from './names.ts'

/**
 * Scratch files are what a unit leaves in its private home and temporary directory. Among its results they have absolute
 * names, which no file in a sandbox can have and which `isSafeName` refuses. Code that merges results therefore cannot
 * write one by mistake.
 */

export const HOME_ROOT = '/~'
export const TMP_ROOT = '/tmp'
export const SCRATCH_ROOTS: readonly string[] = [HOME_ROOT, TMP_ROOT]

/** Returns whether a result's name or a requested path is in a unit's private home or temporary directory. */
export function isScratch(name: string): boolean {
  return name.startsWith('/')
}

/** Returns a result's name as the job's user would write it. */
export function shownNameOf(name: string): string {
  return isWithin(name, HOME_ROOT) ? name.slice(1) : name
}
