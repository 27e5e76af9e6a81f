type Table = Record<string, unknown>

/** The fields of a submission that take a number as text. `*` stands for any key or index. Other text refuses numbers. */
export const SUBMISSION_TEXT_PATHS: readonly string[] = [
  'job.env.*',
  'job.labels.*',
  'job.gpus.model',
  'job.queue',
  'job.queue.name',
  'rows.*.*',
]

/**
 * Parses JSON. A number at one of `textPaths` becomes its source text if JavaScript would spell it differently, as it
 * does `1.0` or a 64-bit seed. Throws like `JSON.parse`.
 */
export function parseSpelledJson(text: string, textPaths: readonly string[]): unknown {
  const value: unknown = JSON.parse(text)
  if (textPaths.length === 0) return value
  const spelled: unknown = JSON.parse(text, (_, item: unknown, { source }: { source?: string } = {}) =>
    typeof item === 'number' && String(item) !== source ? source : item,
  )
  for (const path of textPaths) restore(value, spelled, path.split('.'))
  return value
}

function restore(value: unknown, spelled: unknown, [step, ...rest]: readonly string[]): void {
  if (typeof value !== 'object' || value === null) return
  for (const [key, item] of Object.entries(value)) {
    if (step !== '*' && step !== key) continue
    const written = (spelled as Table)[key]
    if (rest.length > 0) restore(item, written, rest)
    else if (typeof item === 'number') (value as Table)[key] = written
  }
}
