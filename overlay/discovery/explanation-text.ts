import type { Explanation as Statistics } from './nodes.ts'

/** Also accepts statistics that were parsed from JSON. */
type Explanation = Omit<Statistics, 'estimatedCells'> & { readonly estimatedCells?: number | undefined }

const NAME_CHARS = 10

/** Formats a search's statistics for `roost find --explain`. */
export function explainSearch(explanation: Explanation): string[] {
  const facts: [string, string][] = [
    ['plan', planText(explanation)],
    ['grouping', groupingText(explanation)],
    ['cells', cellsText(explanation)],
    ['contacts', contactsText(explanation)],
    ['examined', examinedText(explanation)],
    ['asked', askedText(explanation)],
    ['ended', endText(explanation)],
  ]
  return facts.map(([name, text]) => `${name.padEnd(NAME_CHARS)}${text}`)
}

function planText({ boxes }: Explanation): string {
  if (boxes.length === 0) return 'no node can match'
  if (boxes.includes('')) return 'any node may match, depending on its current state'
  return boxes.join(`\n${' '.repeat(NAME_CHARS - 3)}or `)
}

function groupingText({ grouping }: Explanation): string {
  return grouping.length === 0 ? 'none: nodes are partitioned by id' : `by ${grouping.join(', ')}`
}

function cellsText({ cellCount, estimatedCells = 0 }: Explanation): string {
  return estimatedCells > cellCount
    ? `${cellCount} of about ${Math.ceil(estimatedCells)} that the query touches`
    : `${cellCount}`
}

function contactsText({ contactCount, roundTripCount, failedCount }: Explanation): string {
  if (contactCount === 0) return '0: answered from local descriptors'
  const failed = failedCount === 0 ? '' : `; no response from ${counted(failedCount, 'part')} of the grid`
  return `${counted(contactCount, 'node')} asked for descriptors, in ${counted(roundTripCount, 'round trip')}${failed}`
}

function examinedText({ consideredCount, heldCount, ruledOutCount }: Explanation): string {
  return `${counted(consideredCount, 'node')}, ${heldCount} known locally; ${ruledOutCount} ruled out by static attributes`
}

function askedText({ askedCount, confirmedCount, unfitCount, silentCount }: Explanation): string {
  return `${counted(askedCount, 'node')}: ${confirmedCount} confirmed, ${unfitCount} not matching right now, ${silentCount} not responding`
}

const REASONS: Readonly<Record<Explanation['reason'], string>> = {
  enough: 'found the requested number',
  'nobody-left': 'no candidates left',
  deadline: 'timed out',
  cancelled: 'cancelled',
}

function endText({ reason, complete, elapsedMs }: Explanation): string {
  const rest = complete ? 'every node that may match was asked' : 'there may be more'
  return `after ${(elapsedMs / 1_000).toFixed(2)} s: ${REASONS[reason]}; ${rest}`
}

function counted(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? '' : 's'}`
}
