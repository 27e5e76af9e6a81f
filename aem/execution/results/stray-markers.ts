import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { ResultEntry } from '../../data/results/index.ts'
import type { Sandbox } from './baseline.ts'

/** The empty files in a unit's directory which say that it has left files in its home directory or beside its sandbox. */
export const STRAY_MARKERS = { home: 'home-noted', beside: 'beside-noted' } as const

/** Lists the places outside its sandbox in which a finished unit has left files. */
export function strayPlacesOf({ path }: Sandbox): ResultEntry[] {
  const places = [
    { name: '~', marker: STRAY_MARKERS.home },
    { name: '..', marker: STRAY_MARKERS.beside },
  ]
  return places
    .filter(({ marker }) => existsSync(join(path, marker)))
    .map(({ name }) => ({ type: 'skipped', name, reason: "it is outside the job's folder", isError: false }))
}
