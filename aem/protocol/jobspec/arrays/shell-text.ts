/** How a shell treats a character. A here-document counts as `double`, or as `literal` if its delimiter is quoted. */
export type Quoting = 'none' | 'single' | 'double' | 'literal' | 'comment'

/** Returns the quoting of each UTF-16 unit of a POSIX shell command. A character after a backslash is `literal`. */
export function quotingOf(text: string): readonly Quoting[] {
  const result: Quoting[] = []
  /** The characters that will close the open quotes and substitutions. */
  const closers: string[] = []
  const documents: { readonly delimiter: string; readonly quoting: Quoting }[] = []
  const markUntil = (end: number, quoting: Quoting): void => {
    while (result.length < (end === -1 ? text.length : end)) result.push(quoting)
  }
  for (let at = 0; at < text.length; at = result.length) {
    const [char, closer] = [text.charAt(at), closers.at(-1)]
    const quoting = closer === "'" ? 'single' : closer === '"' ? 'double' : 'none'
    result.push(quoting)
    if (char === closer) closers.pop()
    else if (quoting === 'single') continue
    else if (char === '\\') result.push('literal')
    else if (char === '`') closers.push(char)
    else if (char === '(' && (quoting === 'none' || text[at - 1] === '$')) closers.push(')')
    else if (quoting === 'double') continue
    else if (char === '"' || char === "'") closers.push(char)
    else if (char === '#' && /^[\s;]?$/.test(text.charAt(at - 1))) markUntil(text.indexOf('\n', at), 'comment')
    else if (char === '<' && text[at - 1] !== '<') {
      const [, quote, delimiter] = /^<<-? *(['"\\]?)([A-Za-z_]\w*)/.exec(text.slice(at)) ?? []
      if (delimiter) documents.push({ delimiter, quoting: quote ? 'literal' : 'double' })
    } else if (char === '\n')
      for (const document of documents.splice(0)) {
        const length = text.slice(result.length).search(new RegExp(`^\\t*${document.delimiter}$`, 'm'))
        markUntil(length === -1 ? -1 : result.length + length, document.quoting)
      }
  }
  return result
}

/** Returns whether a word appended to a shell command clearly becomes an argument of its main program. */
export function takesMoreWords(command: string): boolean {
  const text = command.trim()
  const quoting = quotingOf(text)
  const bare = text.replaceAll(/./gs, (char, at: number) => (quoting[at] === 'none' ? char : '_'))
  // Whatever precedes a final `exec` only prepares for it.
  const start = [...bare.matchAll(/(?<=^|\s)exec /g)].at(-1)?.index ?? 0
  return !quoting.includes('comment', start) && !/[|;&(\n]/.test(bare.slice(start).replaceAll(/&&|[<>]&|\$\(/g, ''))
}

/** Returns whether a shell command refers to its positional parameters. */
export function usesParameters(command: string): boolean {
  const quoting = quotingOf(command)
  return [...command.matchAll(/\$\{?[1-9@*]/g)].some(
    ({ index }) => quoting[index] === 'none' || quoting[index] === 'double',
  )
}
