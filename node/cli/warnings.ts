/** The maximum number of warnings that one command keeps. Further ones are only counted. */
const WARNINGS_COUNT_MAX = 1_000

/**
 * Collects the distinct warnings of a `--json` command, so that stderr holds a single JSON object even if it fails, and
 * those of a quiet one, which prints them only if it fails.
 */
export class Warnings {
  /** Applies to the command's output in all grids. */
  isQuiet = false
  readonly #texts = new Set<string>()
  #omittedCount = 0

  add(text: string): void {
    if (this.#texts.size < WARNINGS_COUNT_MAX) this.#texts.add(text)
    else if (!this.#texts.has(text)) this.#omittedCount++
  }

  clear(): void {
    this.#texts.clear()
    this.#omittedCount = 0
  }

  list(): readonly string[] {
    return [...this.#texts, ...(this.#omittedCount > 0 ? [`and ${this.#omittedCount} more`] : [])]
  }
}
