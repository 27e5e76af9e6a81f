import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findIsolation, type Isolator } from '../../../aem/execution/isolation/index.ts'

/** The isolators that work on this machine. */
export const isolators: { name: string; isolator: Isolator; containersProblem: string | undefined }[] = []
for (const name of ['bubblewrap', 'unshare'] as const) {
  const place = mkdtempSync(join(tmpdir(), 'roost-isolation-'))
  const { isolator, containersProblem } = await findIsolation(place, name)
  rmSync(place, { recursive: true })
  if (isolator) isolators.push({ name, isolator, containersProblem })
  else console.warn(`${name} is not available: its tests are skipped`)
}
