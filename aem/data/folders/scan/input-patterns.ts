import { existsSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { RoostError } from '../../../../overlay/index.ts'
import { matchPaths } from '../../disk/index.ts'

export interface LocalInput {
  /** The path in the sandbox. `.` is the sandbox itself. */
  readonly name: string
  /** The local file, directory or pattern. */
  readonly file: string
  /** Whether the user did not name this very file, which a pattern matched or a list of items has. */
  readonly isImplied?: boolean
}

/**
 * Replaces patterns with their matches and makes local paths absolute. A path that exists is never a pattern. Throws
 * `FILE_UNREADABLE` if an input matches nothing.
 */
export function expandInputs(inputs: readonly LocalInput[]): LocalInput[] {
  return inputs.flatMap((input) => {
    const [name, file] = [input.name.replace(/\/+$/, ''), resolve(input.file)]
    if (existsSync(file)) return { ...input, name, file }
    if (!/[*?[{]/.test(input.file)) throw new RoostError('FILE_UNREADABLE', `${input.file} does not exist`)
    // The directory that the name is relative to may itself have brackets or braces in its path.
    const cwd = file.endsWith(`/${name}`) ? file.slice(0, -name.length) : ''
    const matches = existsSync(cwd)
      ? matchPaths(name, cwd)
          .sort()
          .map((match) => ({ name: match, file: resolve(cwd, match), isImplied: true }))
      : matchPaths(input.file)
          .sort()
          .map((match) => ({ name: basename(match), file: resolve(match), isImplied: true }))
    if (matches.length > 0) return matches
    throw new RoostError('FILE_UNREADABLE', `no file matches ${input.file}`, {
      hint: 'check the pattern; `*` matches within one directory and `**` across directories',
    })
  })
}
