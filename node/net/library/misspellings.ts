import { findUnknownNames, parseExpression, RoostError, suggestExpression } from '../../../overlay/index.ts'
import { unknownNames, unknownNameText, type Attributes } from '../../../overlay/index.ts'

/** An application measures nothing by itself, so a built-in attribute is unknown too until a peer has it. */
const VOCABULARY = { isClosed: true }

/**
 * Explains the attributes in an expression that no peer has. A warning has `data.suggestion` if it is probably a
 * mistake. If the search has `found` peers, only those warnings are returned, since `!Banned` is a sensible query.
 */
export async function explainUnknownNames(
  text: string,
  nodes: Parameters<typeof findUnknownNames>[1],
  found: readonly { readonly attributes: Attributes }[],
): Promise<RoostError[]> {
  const expression = parseExpression(text)
  const known = [...found, ...nodes.list()]
  const machines = known.map(({ attributes }) => attributes)
  const candidates = unknownNames(expression, machines, VOCABULARY)
  if (candidates.length === 0) return []
  const corrected = suggestExpression(text, machines)
  const isCorrect =
    corrected !== undefined && unknownNames(parseExpression(corrected), machines, VOCABULARY).length === 0
  if (found.length > 0 && !isCorrect && candidates.every(({ guess }) => guess === undefined)) return []
  const everywhere = { list: () => known, find: nodes.find.bind(nodes) }
  return (await findUnknownNames(expression, everywhere, VOCABULARY)).map(({ guess, ...unknown }) => {
    const suggestion = isCorrect ? corrected : guess
    const problem = unknownNameText({ ...unknown, ...(suggestion && { guess: `\`${suggestion}\`` }) }, 'no peer')
    return new RoostError('USAGE', `resourceDiscovery: ${problem}`, {
      hint: 'check the spelling, and put text in double quotes or use the `query` tag',
      data: { name: unknown.written, expression: text, ...(suggestion && { suggestion }) },
    })
  })
}
