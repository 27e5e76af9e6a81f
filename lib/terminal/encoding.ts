import { RoostError, type ErrorCode } from '../../overlay/index.ts'

/**
 * Decodes a user's file as UTF-8, or as UTF-16 if its byte order mark says so, and drops the mark. Other encodings are
 * never guessed: it throws `code` with the file and the first line that is not text.
 */
export function decodeText(bytes: Uint8Array, file: string, code: ErrorCode = 'USAGE'): string {
  const encoding = encodingOf(bytes)
  const refusal = (before: string, problem: string): RoostError => {
    const line = before.split(/\r\n?|\n/).length
    return new RoostError(code, `${file}:${line}: ${problem}`, { file, line, hint: 'save the file as UTF-8' })
  }
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch (thrown) {
    if (!(thrown instanceof TypeError)) throw thrown
    const [before = ''] = new TextDecoder(encoding).decode(bytes).split('\uFFFD', 1)
    throw refusal(before, `this line is not valid ${encoding.toUpperCase()}`)
  }
  const nul = text.indexOf('\0')
  if (nul === -1) return text
  throw refusal(text.slice(0, nul), 'this line has a NUL byte, so the file is binary or in another encoding')
}

/** Returns the encoding that a file's byte order mark names, or else UTF-8. Windows writes UTF-16 as "Unicode". */
export function encodingOf(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le'
  return bytes[0] === 0xfe && bytes[1] === 0xff ? 'utf-16be' : 'utf-8'
}
