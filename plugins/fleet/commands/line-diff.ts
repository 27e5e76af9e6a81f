import { diffLines } from 'diff'

/** Beyond this many changed lines, both texts are shown whole. The search takes time quadratic in this number. */
const EDITS_COUNT_MAX = 2_000

/** Shows the lines that were removed and added. */
export function lineDiff(before: string, after: string): string[] {
  const changes = diffLines(before, after, { maxEditLength: EDITS_COUNT_MAX })
  if (!changes) return [...marked('-', before), ...marked('+', after)]
  return changes.flatMap(({ added, removed, value }) => (added || removed ? marked(added ? '+' : '-', value) : []))
}

function marked(sign: string, text: string): string[] {
  return (text.match(/[^\n]*\n|[^\n]+/g) ?? []).map((line) => `      ${sign} ${line.trimEnd()}`)
}
