/** Small JSON files in the data directory that record where it came from. The CLI and the daemon both read them. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { requireKnownLayout } from '../../migrations/data/index.ts'
import { RoostError, shape, type ShapeOf } from '../../overlay/index.ts'
import { StateFile } from '../../lib/common/disk/index.ts'

const VERSION = 1

const names = shape.list(shape.text(512), 100_000)
const atMs = shape.integer()

const MARKERS = {
  /** The last run. `place` is a hash that changes if the directory is copied or moved; `user` is the key that joined. */
  'instance.json': shape.record({
    name: shape.text(1_024),
    place: shape.text(64),
    addresses: names,
    grid: shape.text(64),
    user: shape.peerId,
  }),
  /** Another daemon was running with this identity, at `where`. */
  'clone.json': shape.record({ atMs, where: shape.text(1_024) }),
  /** The directory's contents are being replaced. */
  'incomplete.json': shape.record({ command: shape.text(64) }),
  /** The state has gone back in time. `stale` is absent until the first start; see `RestoredState` for the lists. */
  'restored.json': shape.record({
    atMs,
    stale: shape.optional(names),
    unconfirmed: shape.optional(names),
    served: shape.optional(names),
  }),
  /** The next daemon starts on trial, with these plugins. One release writes this for the next, so it is frozen. */
  'trial.json': shape.record({ plugins: names }),
  'last-backup.json': shape.record({ atMs, file: shape.text(4_096) }),
}

type Name = keyof typeof MARKERS
export type Marker<Of extends Name> = ShapeOf<(typeof MARKERS)[Of]>

/** Returns a marker, or undefined if there is none. A damaged or newer one throws `STORE_FAILED`, unless it is only informative. */
export function readMarker<Of extends Name>(dataDir: string, name: Of): Marker<Of> | undefined {
  try {
    return markerFile(dataDir, name).read()
  } catch (error) {
    if (name === 'instance.json' || name === 'last-backup.json') return undefined
    // If the directory itself is unusable, opening it gives the better error.
    if (!existsSync(`${dataDir}/.`)) return undefined
    throw error
  }
}

export function writeMarker<Of extends Name>(dataDir: string, name: Of, value: Marker<Of>): Promise<void> {
  return markerFile(dataDir, name).write(value)
}

export function removeMarker(dataDir: string, name: Name): Promise<void> {
  return markerFile(dataDir, name).remove()
}

function markerFile<Of extends Name>(dataDir: string, name: Of): StateFile<Marker<Of>> {
  return new StateFile({
    path: join(dataDir, name),
    parse: (value) => MARKERS[name](value, name) as Marker<Of>,
    version: VERSION,
    onDamage: { type: 'refuse', remedy: 'delete it and run `roost node restore --in-place`' },
    encode: (marker) => `${JSON.stringify(marker)}\n`,
  })
}

/** Throws if a restore or a reset of the identity was interrupted. */
export function requireComplete(dataDir: string): void {
  const replacing = readMarker(dataDir, 'incomplete.json')
  if (replacing)
    throw new RoostError('CONFLICT', `${dataDir} is incomplete, because \`${replacing.command}\` has not finished`, {
      hint: 'run that command again',
    })
}

/** Throws if a daemon must not start on this directory. */
export function requireStartable(dataDir: string): void {
  if (existsSync(`${dataDir}/.`)) requireKnownLayout(dataDir)
  requireComplete(dataDir)
  const clone = readMarker(dataDir, 'clone.json')
  if (clone) throw cloneError(clone)
}

export function cloneError({ where, atMs: foundAtMs }: Marker<'clone.json'>): RoostError {
  const time = new Date(foundAtMs).toISOString().slice(0, 16).replace('T', ' ')
  return new RoostError(
    'IDENTITY_IN_USE',
    `this machine is a clone: ${where} was already running with the same identity (${time} UTC)`,
  )
}
