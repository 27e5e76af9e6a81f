import { GRANTED_PATHS, type GrantedPath } from '../../../../overlay/index.ts'
import type { JobMount } from './mounts.ts'
import { volumePathOf } from './volume-files.ts'

interface Named {
  readonly volumes?: readonly string[] | undefined
  readonly mounts?: readonly JobMount[] | undefined
  readonly stage: {
    readonly from?: readonly { readonly url: string }[]
    readonly upload?: readonly { readonly name: string; readonly url: string }[]
    readonly to?: string
    readonly parameters?: Readonly<Record<string, readonly string[]>>
  }
}

/** The size of a character in UTF-8, at most. */
const CHAR_BYTES_MAX = 3

/** Returns what a job's grant for a volume covers. If the paths do not fit, the deepest are replaced by their parents. */
export function grantedPathsOf({ volumes = [], mounts = [], stage }: Named, volume: string): GrantedPath[] {
  if (volumes.includes(volume)) return [{ path: '/', use: 'write' }]
  const { from = [], upload = [], to = '', parameters = {} } = stage
  const pathsIn = (urls: readonly string[]): string[] =>
    urls.flatMap((url) => volumePathOf(url) ?? []).flatMap((one) => (one.volume === volume ? one.path : []))
  // A file that is uploaded to a directory keeps its name.
  const uploads = pathsIn(upload.map(({ name, url }) => (url.endsWith('/') ? url + lastNameOf(name) : url)))
  let paths = distinct([
    ...mounts
      .filter((mount) => mount.volume === volume)
      .map(({ path, isReadOnly }): GrantedPath => ({ path, use: isReadOnly ? 'read' : 'write' })),
    ...pathsIn(from.map(({ url }) => url)).map((path) => staged(path, 'input', parameters)),
    ...[...uploads, ...pathsIn([to])].map((path) => staged(path, 'output', parameters)),
  ])
  while (!fits(paths)) {
    // Mounts are few, and are widened last.
    const isStaged = ({ use, path }: GrantedPath): boolean => path !== '/' && (use === 'input' || use === 'output')
    const candidates = paths.some(isStaged) ? paths.filter(isStaged) : paths
    const depth = Math.max(...candidates.map(depthOf))
    paths = distinct(paths.map((one) => (candidates.includes(one) && depthOf(one) === depth ? parentOf(one) : one)))
  }
  return paths
}

/** Cuts a path at its first placeholder. Inputs get the whole directory, because an array recalls them together. */
function staged(
  path: string,
  use: 'input' | 'output',
  parameters: NonNullable<Named['stage']['parameters']>,
): GrantedPath {
  const used = Object.entries(parameters).filter(([name]) => path.includes(`{${name}}`))
  const names = [...used.map(([name]) => name), ...(use === 'output' ? ['job', 'element', 'unit'] : [])]
  const starts = names.map((name) => path.indexOf(`{${name}}`)).filter((at) => at !== -1)
  if (starts.length === 0) return { path, use }
  const start = Math.min(...starts)
  const mayClimb = [path.slice(start), ...used.flatMap(([, values]) => values)].some((text) =>
    text.split('/').includes('..'),
  )
  const prefix = mayClimb ? '/' : path.slice(0, start)
  return use === 'output' ? { path: prefix, use, isPrefix: true } : { path: directoryOf(prefix), use }
}

function parentOf({ path, use }: GrantedPath): GrantedPath {
  const directory = directoryOf(path.replace(/\/+$/, ''))
  return { path: directory, use, ...(use === 'output' && { isPrefix: true }) }
}

/** Returns a placeholder for a name that has any, because a parameter's value may contain a slash. */
function lastNameOf(name: string): string {
  return name.includes('{') ? '{job}' : name.slice(name.lastIndexOf('/') + 1)
}

function directoryOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/') + 1) || '/'
}

/** A prefix that ends with a slash counts as its directory. */
function depthOf({ path }: GrantedPath): number {
  return path.split('/').filter(Boolean).length
}

function fits(paths: readonly GrantedPath[]): boolean {
  const text = paths.map(({ path }) => path).join('')
  const bytes = text.length + (CHAR_BYTES_MAX - 1) * text.replaceAll(/[ -~]/g, '').length
  return paths.length <= GRANTED_PATHS.countMax && bytes <= GRANTED_PATHS.bytesMax
}

function distinct(paths: readonly GrantedPath[]): GrantedPath[] {
  return [...new Map(paths.map((one) => [`${one.use} ${one.isPrefix} ${one.path}`, one])).values()]
}
