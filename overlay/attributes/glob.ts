type Accepts = (character: string) => boolean

/**
 * Whether a name fits a pattern of a shell: `*` is anything, `?` any character, `[a-z]` one of these, `[!a-z]` any other, and a backslash has the next
 * character mean itself. Hidden names are meant only by patterns that begin with a dot. It takes no longer than name times pattern.
 */
export function matchesGlob(name: string, pattern: string): boolean {
  if (name.startsWith('.') && !pattern.startsWith('.')) return false
  const [letters, parts] = [Array.from(name), partsOf(pattern)]
  let [at, part] = [0, 0]
  let star: { part: number; at: number } | undefined
  while (at < letters.length) {
    const wanted = parts[part]
    if (wanted === '*') star = { part: part++, at }
    else if (wanted?.(letters[at]!)) [at, part] = [at + 1, part + 1]
    // The last star takes one more; those before it have what they need.
    else if (star) [at, part] = [++star.at, star.part + 1]
    else return false
  }
  return parts.slice(part).every((left) => left === '*')
}

/** Whether it is a pattern, or may have a backslash before what would make it one. */
export function isGlob(text: string): boolean {
  return /[*?[\\]/.test(text)
}

function partsOf(pattern: string): readonly ('*' | Accepts)[] {
  return Array.from(pattern.matchAll(/\\(.)|\[([!^]?)(\]?[^\]]*)\]|(.)/gsu), ([, escaped, negated, set, plain]) => {
    if (set !== undefined) {
      const ranges = rangesOf(set)
      return (character) => ranges.some(([first, last]) => first <= character && character <= last) === (negated === '')
    }
    if (plain === '*') return '*'
    if (plain === '?') return () => true
    return (character) => character === (escaped ?? plain)
  })
}

function rangesOf(set: string): (readonly [first: string, last: string])[] {
  return Array.from(set.matchAll(/(.)-(.)|(.)/gsu), ([, first, last, one]) => [first ?? one!, last ?? one!])
}
