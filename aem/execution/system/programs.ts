import { accessSync, constants } from 'node:fs'
import { join } from 'node:path'

/** Finds a program in system directories only, because other PATH entries may be writable by users. */
export function findProgram(name: string, path = process.env['PATH'] ?? ''): string | undefined {
  return path
    .split(':')
    .filter((directory) => directory.startsWith('/usr/') || directory.startsWith('/bin') || directory === '/sbin')
    .concat('/usr/bin', '/bin', '/usr/sbin', '/sbin')
    .map((directory) => join(directory, name))
    .find(isExecutable)
}

/**
 * Returns the daemon's PATH for helpers that start in a sandbox but outside its isolation. An empty or relative entry
 * would make them run the job's files.
 */
export function helperPath(): string {
  const directories = (process.env['PATH'] ?? '').split(':')
  return directories.filter((directory) => directory.startsWith('/')).join(':') || '/usr/bin:/bin'
}

/** Quotes `word` as one literal shell word. */
export function quoted(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`
}

export function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK)
    return true
  } catch {
    return false
  }
}
