import type { Values } from '../report/index.ts'
import type { Point, Task } from './plan.ts'

export interface Run {
  readonly key: string
  readonly point: Point
  readonly task: Task
}

export interface Result {
  readonly values: Values
  readonly traceHash: string
  readonly cpuMs: number
  readonly peakRssBytes: number
  readonly warnings?: readonly string[]
}

export type Outcome = Result | { readonly error: string }

/** Starts the line with a worker's outcome and names its format. A researcher's module may print other lines. */
const MARKER = 'roost-sweep-result/1 '
/** Starts a line in which a local worker says how far its run is. */
export const PHASE_MARKER = 'roost-sweep-phase '
/** Only the end of a worker's output is kept. */
export const OUTPUT_CHARS_MAX = 1_000_000
const ERROR_CHARS_MAX = 2_000

export function outcomeLine(key: string, outcome: Outcome): string {
  return `\n${MARKER}${JSON.stringify({ key, ...outcome })}\n`
}

/** Finds a run's outcome in a worker's output or a stored file. Returns undefined if it is missing or malformed. */
export function parseOutcome(key: string, text: string): Outcome | undefined {
  const line = text.split('\n').findLast((each) => each.startsWith(MARKER)) ?? ''
  try {
    const {
      key: found,
      error,
      values,
      traceHash,
      cpuMs,
      peakRssBytes,
      warnings,
    } = JSON.parse(line.slice(MARKER.length)) as Record<string, unknown>
    if (found !== key) return undefined
    if (typeof error === 'string') return failure(error)
    if (!isValues(values) || typeof traceHash !== 'string' || !/^[\da-f]+$/.test(traceHash)) return undefined
    return typeof cpuMs === 'number' && typeof peakRssBytes === 'number'
      ? { values, traceHash, cpuMs, peakRssBytes, ...(Array.isArray(warnings) && { warnings: warnings.map(String) }) }
      : undefined
  } catch {
    return undefined
  }
}

function isValues(values: unknown): values is Values {
  if (typeof values !== 'object' || values === null) return false
  return Object.entries(values).every(
    ([path, value]) => !/\p{Cc}/u.test(path) && (value === null || typeof value === 'string' || Number.isFinite(value)),
  )
}

/** Describes a failed run in one printable line, with the most telling line of its standard error. */
export function failure(reason: string, stderr = ''): Outcome {
  const lines = stderr.trim().split('\n')
  const detail = lines.findLast((line) => /^[\w ]*error\b.*: /i.test(line)) ?? lines.at(-1)
  return { error: (detail ? `${reason}: ${detail}` : reason).replaceAll(/\p{Cc}+/gu, ' ').slice(0, ERROR_CHARS_MAX) }
}
