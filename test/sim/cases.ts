import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CASES, HAS_CASES } from '../support/cases.ts'

/** Returns the path of a third-party sample, or undefined if this machine has no samples. */
export function casePath(name: string): string | undefined {
  return HAS_CASES ? join(CASES, name) : undefined
}

export function readCase(path: string): string {
  return readFileSync(path, 'utf8')
}
