import { hash } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** How long a note counts as known. After that, a user who has forgotten it is reminded. */
const KNOWN_MS = 7 * 24 * 3_600_000
/** Beyond this many topics, the oldest become news again. */
const TOPICS_COUNT_MAX = 500

/** Returns whether the user has not been told about a topic lately, and records that they now are. */
export function claimNews(stateDir: string, topic: string, nowMs = Date.now()): boolean {
  const file = join(stateDir, 'notes.json')
  const key = hash('sha256', topic).slice(0, 16)
  const known = readTold(file).filter(([, atMs]) => Math.abs(nowMs - Number(atMs)) < KNOWN_MS)
  if (known.some(([other]) => other === key)) return false
  try {
    mkdirSync(stateDir, { recursive: true, mode: 0o700 })
    const told = Object.fromEntries([...known, [key, nowMs]].slice(-TOPICS_COUNT_MAX))
    writeFileSync(file, JSON.stringify(told), { mode: 0o600 })
  } catch {
    // The note is then repeated.
  }
  return true
}

function readTold(file: string): [string, unknown][] {
  try {
    return Object.entries(JSON.parse(readFileSync(file, 'utf8')) as object)
  } catch {
    // If the file is missing or damaged, everything is news.
    return []
  }
}
