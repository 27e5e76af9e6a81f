import { quoted } from '../system/index.ts'

/** Environment variables. `undefined` means that a variable must not be set. */
export type Variables = Readonly<Record<string, string | number | undefined>>

/** Returns one line of shell commands that exports or unsets the variables. */
export function exportsOf(variables: Variables, quote: (text: string) => string = quoted): string {
  const entries = Object.entries(variables)
  const set = entries.flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${quote(String(value))}`]))
  const unset = entries.flatMap(([name, value]) => (value === undefined ? [name] : []))
  const commands = [set.length > 0 && `export ${set.join(' ')}`, unset.length > 0 && `unset ${unset.join(' ')}`]
  return commands.filter(Boolean).join('; ') || ':'
}

/** Returns a shell command that prints these lines. */
export function printLines(lines: readonly string[], stream: 'stdout' | 'stderr'): string {
  if (lines.length === 0) return ':'
  return `printf '%s\\n' ${lines.map(quoted).join(' ')}${stream === 'stderr' ? ' >&2' : ''}`
}

/**
 * Encodes text as a string with one character per byte. Arguments, variables and file names from a unit are handled in
 * this form, because they need not be UTF-8.
 */
export function asBytes(text: string): string {
  return Buffer.from(text).toString('latin1')
}
