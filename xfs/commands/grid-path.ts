import { RoostError } from '../../overlay/index.ts'
import { below } from '../protocol/index.ts'

/** `volume:/path`, as people name what is on the grid. */
export interface GridPath {
  readonly volume: string
  /** From the root of the volume. */
  readonly path: string
}

const FORM = /^([a-z0-9][a-z0-9-]*):(.*)$/s

/** A logical file name has the volume first: `lfn:/home/a` is `home:/a`. Undefined for what is a path of this machine: `./a:b` is one too. */
export function parseGridPath(text: string): GridPath | undefined {
  const [, volume, path] = FORM.exec(text.replace(/^lfn:\/*([^/]+)/, '$1:')) ?? []
  return volume === undefined ? undefined : { volume, path: path!.startsWith('/') ? path! : `/${path}` }
}

export function gridPath(text: string): GridPath {
  if (!text.isWellFormed()) throw new RoostError('EINVAL', `${JSON.stringify(text)} is not valid Unicode`)
  const parsed = parseGridPath(text)
  if (parsed) return parsed
  throw new RoostError('USAGE', `${JSON.stringify(text)} is no path on the grid`, {
    hint: 'write it as VOLUME:/PATH; `roost fs ls` lists volumes',
  })
}

/** A volume alone: `home`, or `home:`. */
export function volumeName(text: string): string {
  return text.replace(/:\/?$/, '')
}

export function within({ volume, path }: GridPath, name: string): GridPath {
  return { volume, path: below(path, name) }
}

/** The last name on a path; empty for a root. */
export function nameOf({ path }: GridPath): string {
  return path.split('/').findLast((name) => name !== '') ?? ''
}

/** Whether a path ends without a name of its own: in a root, `.` or `..`. */
export function isNameless(place: GridPath): boolean {
  return /^\.{0,2}$/.test(nameOf(place))
}

export function textOf({ volume, path }: GridPath): string {
  return `${volume}:${path}`
}

/** One copy of one piece of a file: `pfn:/NODE/VOLUME/OBJECT`. */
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
