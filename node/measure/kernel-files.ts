import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Returns the trimmed text of a file in /proc or /sys, or an empty string if it cannot be read. */
export function readText(...parts: string[]): string {
  try {
    return readFileSync(join(...parts), 'utf8').trim()
  } catch {
    return ''
  }
}

/** Returns the sorted names in a directory, or none if it cannot be read. */
export function listNames(...parts: string[]): string[] {
  try {
    return readdirSync(join(...parts)).sort()
  } catch {
    return []
  }
}
