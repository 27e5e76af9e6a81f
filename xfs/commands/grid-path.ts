import { RoostError } from '../../overlay/index.ts'
import { below } from '../protocol/index.ts'

/** A parsed `volume:/path`. */
export interface GridPath {
  readonly volume: string
  /** The absolute path within the volume. */
  readonly path: string
}

const FORM = /^([a-z0-9][a-z0-9-]*):(.*)$/s

/**
 * Parses `home:/a` or the equivalent logical file name `lfn:/home/a`. Returns undefined for a local path such as
 * `./a:b`.
 */
export function parseGridPath(text: string): GridPath | undefined {
  const [, volume, path] = FORM.exec(text.replace(/^lfn:\/*([^/]+)/, '$1:')) ?? []
  return volume === undefined ? undefined : { volume, path: path!.startsWith('/') ? path! : `/${path}` }
}

export function gridPath(text: string): GridPath {
  if (!text.isWellFormed()) throw new RoostError('EINVAL', `${JSON.stringify(text)} is not valid Unicode`)
  const parsed = parseGridPath(text)
  if (parsed) return parsed
  throw new RoostError('USAGE', `${JSON.stringify(text)} is not a volume path`, {
    hint: 'use the form VOLUME:/PATH; `roost fs ls` lists volumes',
  })
}

/** Parses a path, or the name of a volume, which stands for its root. */
export function volumeOrPath(text: string): GridPath {
  return gridPath(/^[a-z0-9][a-z0-9-]*$/.test(text) ? `${text}:` : text)
}

/** Returns the volume name in `home`, `home:` or `home:/`. */
export function volumeName(text: string): string {
  return text.replace(/:\/?$/, '')
}

export function within({ volume, path }: GridPath, name: string): GridPath {
  return { volume, path: below(path, name) }
}

/** Returns the last component of a path, or an empty string for the root. */
export function nameOf({ path }: GridPath): string {
  return path.split('/').findLast((name) => name !== '') ?? ''
}

/** Reports whether a path is the root or ends in `.` or `..`. */
export function isNameless(location: GridPath): boolean {
  return /^\.{0,2}$/.test(nameOf(location))
}

export function textOf({ volume, path }: GridPath): string {
  return `${volume}:${path}`
}

/** Identifies one replica of one chunk: `pfn:/NODE/VOLUME/OBJECT`. */
export interface PhysicalName {
  readonly store: string
  readonly volume: string
  readonly hash: string
}

export function parsePhysicalName(text: string): PhysicalName | undefined {
  return /^pfn:\/(?<store>\w+)\/(?<volume>[a-z0-9-]+)\/(?<hash>\w+)$/.exec(text)?.groups as PhysicalName | undefined
}

export function physicalTextOf({ store, volume, hash }: PhysicalName): string {
  return `pfn:/${store}/${volume}/${hash}`
}
