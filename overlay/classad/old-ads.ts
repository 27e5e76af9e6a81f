import { Ad } from './ad.ts'
import { AD_CHARS_MAX } from './bounds.ts'
import { malformedAt } from './lexer.ts'
import { parseExpressionWithin, refuseLongText, type ParseOptions } from './parse.ts'
import type { Expression } from './syntax.ts'

/**
 * Parses old-syntax ads: one `name = expression` per line, with blank lines between ads and `#` comments. In strings, a
 * backslash escapes only quotes.
 */
export function parseOldAds(text: string, options: Omit<ParseOptions, 'syntax'> = {}): Ad[] {
  refuseLongText(text, AD_CHARS_MAX)
  const ads: Ad[] = []
  let attributes: [string, Expression][] = []
  const flush = (): void => {
    if (attributes.length > 0) ads.push(Ad.of(attributes))
    attributes = []
  }
  for (let start = 0; start <= text.length;) {
    const newline = text.indexOf('\n', start)
    const end = newline === -1 ? text.length : newline
    const line = text.slice(start, end)
    if (line.trim() === '') flush()
    else if (!line.trimStart().startsWith('#')) attributes.push(parseLine(text, start, end, options))
    start = end + 1
  }
  flush()
  return ads
}

/** Parses old-syntax text as a single, possibly empty, ad. Throws like `parseExpression`. */
export function parseOldAd(text: string, options: Omit<ParseOptions, 'syntax'> = {}): Ad {
  const ads = parseOldAds(text, options)
  return ads.length === 1
    ? ads[0]!
    : Ad.of(ads.flatMap((ad) => [...ad.entries].map((entry) => [entry.name, entry.expression])))
}

function parseLine(text: string, start: number, end: number, options: ParseOptions): [string, Expression] {
  const line = text.slice(start, end)
  const named = /^\s*([A-Za-z_][A-Za-z0-9_.]*)\s*=(?![=?!]=?)/.exec(line)
  if (!named) {
    const indent = line.length - line.trimStart().length
    throw malformedAt(text, start + indent, `\`${line.trim().slice(0, 20)}\``, 'a line `name = expression`')
  }
  const valueStart = start + named[0].length
  const expression = parseExpressionWithin(text, valueStart, trimmedEnd(text, start, end), {
    ...options,
    syntax: 'old',
  })
  options.offsets?.set(expression, start + named[0].indexOf(named[1]!))
  return [named[1]!, expression]
}

/** Returns the end of a line without trailing white space or a carriage return. */
function trimmedEnd(text: string, start: number, end: number): number {
  return start + text.slice(start, end).trimEnd().length
}
