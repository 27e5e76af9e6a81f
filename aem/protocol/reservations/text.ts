import { utcText, countText } from '../base/index.ts'
import type { Resources } from '../scheduling/index.ts'
import type { Span } from '../jobspec/index.ts'

/**
 * Formats a reservation as `4 cores reserved until 2026-11-22 10:00:00 UTC for 12D3KooWAbc123`. Includes the start if
 * it is in the future.
 */
export function reservedText(
  { cores, gpus = {}, span, owner }: Resources & { span: Span; owner: string },
  wallMs: number,
): string {
  const from = span.fromMs > wallMs ? `from ${utcText(span.fromMs)} ` : ''
  const gpuCount = Object.keys(gpus).length
  const amount = `${countText(cores, 'core')}${gpuCount > 0 ? ` and ${countText(gpuCount, 'GPU')}` : ''}`
  return `${amount} reserved ${from}until ${utcText(span.untilMs)} for ${owner.slice(0, OWNER_CHARS_SHOWN)}`
}

/** Explains why a unit conflicts with a reservation. */
export function inTheWayText(
  reserved: Parameters<typeof reservedText>[0],
  limitMs: number | undefined,
  wallMs: number,
): string {
  const words = reservedText(reserved, wallMs)
  if (reserved.span.fromMs <= wallMs) return words
  return `${words}, and the unit ${limitMs === undefined ? 'has no time limit' : 'may still run then'}`
}

/** The length to which the CLI also shortens key ids. */
const OWNER_CHARS_SHOWN = 14

export function elsewhereText({ fromMs, untilMs }: Span): string {
  return `another grid has reserved the machine from ${utcText(fromMs)} to ${utcText(untilMs)}`
}
