import { asRoostError, RoostError } from '../../overlay/index.ts'
import { where } from './job-text.ts'
import { positionAt } from './position.ts'

/** Characters that look like a space, or like nothing, and often come with text copied from a web page. */
const SPECIAL_SPACES = /[\u00A0\u2000-\u200B\u202F\u3000]/g

interface Source {
  readonly file: string
  readonly text: string
}

/** Returns an error that names the underlying cause of a parse error, or `error` itself if none is recognised. */
export function diagnose(error: RoostError, { file, text }: Source, parse: (text: string) => unknown): RoostError {
  const errorAt = (offset: number, message: string, hint: string): RoostError => {
    const position = positionAt(text, offset)
    return new RoostError('JOB_MALFORMED', where(file, position, message), {
      ...position,
      file,
      hint,
      data: { source: text },
    })
  }
  const changesOutcome = (repaired: string): boolean => {
    try {
      parse(repaired)
      return true
    } catch (thrown) {
      return asRoostError(thrown).message !== error.message
    }
  }
  const fence = text.search(/^(```|~~~)/m)
  if (fence !== -1 && changesOutcome(text.replaceAll(/^(```|~~~).*/gm, '')))
    return errorAt(fence, 'unexpected Markdown code fence', 'keep only the text between the fences')
  const first = text.search(SPECIAL_SPACES)
  if (first === -1 || !changesOutcome(text.replaceAll(SPECIAL_SPACES, ' '))) return error
  const lineStart = text.split('\n', (error.line ?? 1) - 1).join('\n').length
  const following = text.slice(lineStart).search(SPECIAL_SPACES)
  const offset = following === -1 ? first : lineStart + following
  const code = text.charCodeAt(offset).toString(16).toUpperCase().padStart(4, '0')
  const name = code === '00A0' ? 'no-break space' : 'invisible character'
  return errorAt(offset, `unexpected ${name} (U+${code})`, 'use ordinary spaces throughout the file')
}

/** Masks URL passwords in an error's message, hint and source text, keeping columns aligned. */
export function maskPasswords(error: RoostError): RoostError {
  const mask = (text: string): string =>
    text
      .replaceAll(
        /(:\/\/[^\s/:<>"]*:)([^\s/<>"]+)@/g,
        (_, start: string, password: string) => `${start}${'*'.repeat(password.length)}@`,
      )
      .replaceAll(
        /(<(?:[\w.-]{1,99}:)?Password\b[^<>]*>)([^<]+)/g,
        (_, tag: string, password: string) => tag + password.replaceAll(/\S/g, '*'),
      )
  const source = error.data?.['source']
  if (typeof source !== 'string' || mask(source) === source) return error
  return new RoostError(error.code, mask(error.message), {
    ...error,
    cause: undefined,
    hint: mask(error.hint),
    data: { ...error.data, source: mask(source) },
  })
}
