/** Shows the lines from the first difference to the last. */
export function lineDiff(before: string, after: string): string[] {
  const [old, next] = [linesOf(before), linesOf(after)]
  for (let end = 0; end < 2; end++) {
    while (old.length > 0 && old.at(-1) === next.at(-1)) for (const lines of [old, next]) lines.pop()
    for (const lines of [old, next]) lines.reverse()
  }
  return [...old.map((line) => `      - ${line.trimEnd()}`), ...next.map((line) => `      + ${line.trimEnd()}`)]
}

function linesOf(text: string): string[] {
  return text.split(/(?<=\n)/).filter(Boolean)
}
