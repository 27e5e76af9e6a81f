import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'

export interface Last {
  get(kind: string): string | undefined
  set(kind: string, id: string): void
}

/**
 * Stores the ids behind `@last` in a small per-user file. If the file cannot be read or written, `@last` is unset and
 * nothing else fails.
 */
export function lastIds(file: string): Last {
  const read = (): Record<string, unknown> => {
    try {
      const ids: unknown = JSON.parse(readFileSync(file, 'utf8'))
      return typeof ids === 'object' && ids !== null ? { ...ids } : {}
    } catch {
      return {}
    }
  }
  return {
    get(kind) {
      const ids = read()
      const id = Object.hasOwn(ids, kind) ? ids[kind] : undefined
      return typeof id === 'string' ? id : undefined
    },
    set(kind, id) {
      try {
        mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
        writeFileSync(file, JSON.stringify({ ...read(), [kind]: id }), { mode: 0o600 })
      } catch {
        // `@last` is only a convenience, so the command still succeeds.
      }
    },
  }
}
