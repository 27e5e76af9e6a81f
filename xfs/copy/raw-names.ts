import { encodeEscaped } from '../../lib/common/index.ts'
import { RoostError } from '../../overlay/index.ts'

/** Formats a path for a message: `caf\xe9`. */
export function displayName(text: string): string {
  if (text.isWellFormed()) return text
  const escape = (byte: number): string => (byte < 0x80 ? String.fromCodePoint(byte) : `\\x${byte.toString(16)}`)
  return Array.from(encodeEscaped(text), escape).join('')
}

/** Throws `TRANSFER_FAILED` unless a path and its link target are UTF-8, which volumes require. */
export function requireUtf8({ path, target = '' }: { path: string; target?: string | undefined }): void {
  if (path.isWellFormed() && target.isWellFormed()) return
  const what = path.isWellFormed() ? 'link target' : 'name'
  throw new RoostError('TRANSFER_FAILED', `${displayName(path)}: the ${what} is not valid UTF-8`, {
    hint: 'rename it (`convmv` converts whole trees) and copy again',
  })
}
