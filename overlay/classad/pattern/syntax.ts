/** A pattern's syntax tree. A character's `weight` is the cost of calling `accepts`. */
export type PatternNode =
  | { readonly kind: 'character'; readonly accepts: Accepts; readonly weight: number }
  | { readonly kind: 'assertion'; readonly holds: AssertionName }
  | { readonly kind: 'sequence'; readonly parts: readonly PatternNode[] }
  | { readonly kind: 'alternatives'; readonly options: readonly PatternNode[] }
  | { readonly kind: 'group'; readonly index: number; readonly body: PatternNode }
  | {
      readonly kind: 'repeat'
      readonly body: PatternNode
      readonly countMin: number
      readonly countMax: number
      readonly lazy: boolean
    }

/** Tests whether a code point belongs to a character class. */
export type Accepts = (codePoint: number) => boolean

export type AssertionName =
  | 'text-start'
  | 'text-end'
  | 'text-end-or-last-newline'
  | 'line-start'
  | 'line-end'
  | 'word-border'
  | 'no-word-border'

/** Pattern options, which can also be set inline, as in `(?i)`. */
export interface PatternOptions {
  readonly ignoreCase: boolean
  readonly multiline: boolean
  readonly dotAll: boolean
  readonly extended: boolean
}

/** Why a pattern was refused. */
export class PatternFault extends Error {}

export function isWordCodePoint(codePoint: number | undefined): boolean {
  if (codePoint === undefined) return false
  return (
    (codePoint >= 0x30 && codePoint <= 0x39) ||
    (codePoint >= 0x41 && codePoint <= 0x5a) ||
    codePoint === 0x5f ||
    (codePoint >= 0x61 && codePoint <= 0x7a)
  )
}
