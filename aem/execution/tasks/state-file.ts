import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { unlessGone } from './open-directory.ts'

/** Reads state that the daemon keeps in a unit's directory across restarts. */
export function readState<State>(path: string): State | undefined {
  return unlessGone(() => JSON.parse(readFileSync(path, 'utf8')) as State)
}

export function writeState(path: string, state: unknown): void {
  writeFileSync(`${path}.new`, JSON.stringify(state), { mode: 0o600 })
  renameSync(`${path}.new`, path)
}
