import { spawnSync } from 'node:child_process'
import { globSync } from 'node:fs'

/** Returns the files below `directories` and the command lines that contain a value, as text, Base64 or hexadecimal. */
export function leaksOf(value: string, directories: readonly string[]): string[] {
  const input = (['utf8', 'base64url', 'hex'] as const).map((form) => Buffer.from(value).toString(form)).join('\n')
  const words = ['-rlsF', '-f', '-', '--', ...directories, ...globSync('/proc/[0-9]*/cmdline')]
  return spawnSync('grep', words, { input, encoding: 'utf8' }).stdout.split('\n').filter(Boolean)
}
