/** Reads values from parsed TOML, YAML and JSON, whatever their shape. */
import { RoostError } from '../../overlay/index.ts'

/** Runs a parser, and throws `JOB_MALFORMED` with the file and line if it fails. */
export function parsed<Result>(file: string, parse: () => Result): Result {
  try {
    return parse()
  } catch (cause) {
    const { message, line } = cause as Error & { readonly line?: number }
    const problem = message.replace(/:?\n.*/s, '')
    throw new RoostError('JOB_MALFORMED', `${file}${line ? `:${line}` : ''}: ${problem}`, {
      cause,
      hint: 'correct the file and submit again',
    })
  }
}

/** Returns the values at a dotted path, in which `*` matches any key. Lists are flattened at every level. */
export function valuesAt(root: unknown, path: string): unknown[] {
  let values = [root].flat()
  for (const step of path.split('.'))
    values = values
      .flatMap((value) => (typeof value === 'object' ? Object.entries(value ?? {}) : []))
      .flatMap(([key, value]) => (step === '*' || key === step ? value : []))
  return values
}

export function textsAt(root: unknown, ...paths: readonly string[]): string[] {
  return paths.flatMap((path) => valuesAt(root, path)).filter((value) => typeof value === 'string')
}
