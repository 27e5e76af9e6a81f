import { accessSync, constants } from 'node:fs'
import { join } from 'node:path'

/** The system's own program of this name; what else PATH leads to, a user may have put there. */
export function findProgram(name: string, path = process.env['PATH'] ?? ''): string | undefined {
  return path
    .split(':')
    .filter((directory) => directory.startsWith('/usr/') || directory.startsWith('/bin') || directory === '/sbin')
    .concat('/usr/bin', '/bin', '/usr/sbin', '/sbin')
    .map((directory) => join(directory, name))
    .find(isExecutable)
}

/** One word that a shell takes as it is. */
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
