import { existsSync, statSync } from 'node:fs'
import { dirname, isAbsolute, normalize } from 'node:path'

/**
 * Rewrites `--in a b c -- CMD`, which the shell makes of an unquoted pattern, into one `--in` per file. The extra words
 * are left alone if they could be the start of the command, as in `--in a.txt grep -- -x a.txt`.
 */
export function withExpandedInputs(args: readonly string[], flag: '--in' | '--each'): string[] {
  const end = args.indexOf('--')
  if (end === -1 || (args[end + 1] ?? '-').startsWith('-')) return [...args]
  const named = new Set(args.filter((_, at) => at < end && args[at - 1] === flag).map(normalize))
  let isInList = false
  return args.flatMap((word, at) => {
    const isExtra =
      isInList &&
      !word.startsWith('-') &&
      !named.has(normalize(word)) &&
      existsSync(word) &&
      !isProgram(word, args[at - 1] ?? '')
    isInList = isExtra || (at < end && args[at - 1] === flag)
    return isExtra ? [flag, word] : word
  })
}

/** Detects a program such as `/bin/cat`, unless it is next to the previous word and so may match the same pattern. */
function isProgram(word: string, previous: string): boolean {
  if (!isAbsolute(word) || dirname(word) === dirname(previous)) return false
  const stats = statSync(word)
  return stats.isFile() && (stats.mode & 0o111) !== 0
}
