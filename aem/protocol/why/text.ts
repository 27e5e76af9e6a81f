import { spanText } from '../base/index.ts'

/** Explains why upcoming maintenance prevents a unit from starting. */
export function closingText(leftMs: number, limitMs: number | undefined): string {
  const length = limitMs === undefined ? 'has no time limit' : `may take ${spanText(limitMs)}`
  return `maintenance starts in ${spanText(leftMs)}, and the unit ${length}`
}
