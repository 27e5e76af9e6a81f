import { quoted } from '../system/index.ts'
import { asBytes } from './shell-text.ts'

/** Shorter values and paths are hidden only in their own variables, which the daemon passes on unread. */
const HIDEABLE = /^[^/].{7}/s

/**
 * Keeps secrets out of the spool during one call of a tool. The unit replaces them with references (`hide_secrets` in
 * scripts/tasks/spool.sh). The daemon works with the real text, because any argument of srun may come from an inherited
 * variable, and refers to the unit's copies in its reply. Strings have one character per byte.
 */
export class HiddenSecrets {
  readonly #variables: readonly (readonly [name: string, value: string])[]
  /** The names by value of the secrets that the caller has referred to, and therefore has. */
  readonly #known = new Map<string, string>()

  constructor(variables: Readonly<Record<string, string>> = {}) {
    // A later secret can match inside the reference to an earlier one, so they are undone in reverse.
    this.#variables = Object.entries(variables)
      .map(([name, value]) => [name, asBytes(value)] as const)
      .filter(([, value]) => HIDEABLE.test(value))
      .toReversed()
  }

  /** Returns text from the spool with its references replaced. */
  reveal(text: string): string {
    let revealed = text
    for (const [name, value] of this.#variables) {
      const pieces = revealed.split(`<ROOST_SECRET_${name}>`)
      if (pieces.length > 1) this.#known.set(value, name)
      revealed = pieces.join(value)
    }
    return revealed
  }

  /** Quotes text as one shell word that expands to the secrets in it. */
  quote(text: string): string {
    const [reference, referenced] = /<ROOST_SECRET_(\w+)>/.exec(text) ?? []
    const longest = [...this.#known.keys()]
      .filter((value) => text.includes(value))
      .toSorted((a, b) => b.length - a.length)
    const found = reference ?? longest[0]
    if (found === undefined) return quoted(text)
    const pieces = text.split(found).map((piece) => this.quote(piece))
    return pieces.join(`"$ROOST_SECRET_${referenced ?? this.#known.get(found)}"`)
  }
}
