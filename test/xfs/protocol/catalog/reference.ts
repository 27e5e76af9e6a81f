import type { PosixCode } from '../../../../xfs/protocol/index.ts'

/**
 * A minimal reference model of a file tree, built from nested maps without counters or indexes. It has one member and
 * no symbolic links.
 */
export class ReferenceTree {
  readonly root: Directory = new Map()
  /** The entries that have the test attribute. */
  readonly marked = new Set<Directory | File>()
  readonly snapshots = new Map<string, Directory>()

  do(step: Step): void {
    switch (step.do) {
      case 'make-directory':
        return this.#free(step.path, (directory, name) => directory.set(name, new Map()))
      case 'write':
        this.#write(step.path, step.sizeBytes)
        return
      case 'truncate':
        return this.#resize(step.path, step.sizeBytes)
      case 'amend':
        return this.#amend(step)
      case 'remove':
        return this.#remove(step.path, false)
      case 'remove-directory':
        return this.#remove(step.path, true)
      case 'mark':
      case 'unmark': {
        const { found } = this.#find(step.path)
        if (found === undefined) fail('ENOENT')
        if (step.do === 'mark') this.marked.add(found!)
        else this.marked.delete(found!)
        return
      }
      case 'make-snapshot':
        if (this.snapshots.has(step.name)) fail('EEXIST')
        this.snapshots.set(step.name, structuredClone(this.root))
        return
      case 'remove-snapshot':
        if (!this.snapshots.delete(step.name)) fail('ENOENT')
        return
      case 'wait':
        return
      case 'link':
        return this.#link(step.from, step.to)
      case 'copy':
        return this.#copy(step.from, step.to)
      case 'rename':
        return this.#rename(step.from, step.to)
    }
  }

  #write(path: string, sizeBytes: number): File {
    const { directory, name, found } = this.#find(path)
    if (found instanceof Map) fail('EISDIR')
    const file = (found as File | undefined) ?? { sizeBytes, held: new Map() }
    if (!found) directory.set(name!, file)
    file.sizeBytes = sizeBytes
    file.held = new Map(OFFSETS.filter((at) => at < sizeBytes).map((at) => [at, String(Math.floor(at / CHUNK_BYTES))]))
    return file
  }

  #resize(path: string, sizeBytes: number): void {
    cut(this.#file(path), sizeBytes).sizeBytes = sizeBytes
  }

  #amend({ path, chunk, mark, keptBytes }: Extract<Step, { readonly do: 'amend' }>): void {
    const file = cut(this.#file(path), keptBytes)
    for (const at of OFFSETS) if (Math.floor(at / CHUNK_BYTES) === chunk) file.held.set(at, mark)
    file.sizeBytes = Math.max(Math.min(file.sizeBytes, keptBytes), (chunk + 1) * CHUNK_BYTES)
  }

  #file(path: string): File {
    const { found } = this.#find(path)
    if (found === undefined) fail('ENOENT')
    if (found instanceof Map) fail('EISDIR')
    return found as File
  }

  #remove(path: string, isDirectory: boolean): void {
    const { directory, name, found } = this.#find(path)
    if (found === undefined) fail('ENOENT')
    if (name === undefined) fail('EINVAL')
    requireReplaceable(found!, isDirectory)
    directory.delete(name!)
  }

  #link(from: string, to: string): void {
    const { found } = this.#find(from)
    if (found === undefined) fail('ENOENT')
    if (found instanceof Map) fail('EPERM')
    this.#free(to, (directory, name) => directory.set(name, found!))
  }

  #copy(from: string, to: string): void {
    const [, snapshot, below = from] = /^\/\.snap\/([^/]+)(.*)/.exec(from) ?? []
    const root = snapshot === undefined ? this.root : this.snapshots.get(snapshot)
    if (!root) fail('ENOENT')
    const { found } = this.#find(below, root)
    if (found === undefined) fail('ENOENT')
    if (found instanceof Map) fail('EISDIR')
    const target = this.#find(to)
    if (target.found instanceof Map) fail('EISDIR')
    if (target.found === found) fail('EINVAL')
    const { sizeBytes, held } = found as File
    this.#write(to, sizeBytes).held = new Map(held)
  }

  #rename(from: string, to: string): void {
    const source = this.#find(from)
    if (source.found === undefined) fail('ENOENT')
    const target = this.#find(to)
    if (source.name === undefined || target.name === undefined) fail('EINVAL')
    if (source.found === target.found) return
    const isDirectory = source.found instanceof Map
    if (isDirectory && target.above.includes(source.found as Directory)) fail('EINVAL')
    if (target.found) requireReplaceable(target.found, isDirectory)
    source.directory.delete(source.name!)
    target.directory.set(target.name!, source.found!)
  }

  #free(path: string, fill: (directory: Directory, name: string) => void): void {
    const { directory, name, found } = this.#find(path)
    if (found !== undefined) fail('EEXIST')
    fill(directory, name!)
  }

  #find(path: string, root = this.root): Found {
    const above: Directory[] = [root]
    const names = path.split('/').filter((name) => name !== '')
    for (const [at, name] of names.entries()) {
      const directory = above.at(-1)!
      if (name === '.') continue
      if (name === '..') {
        if (above.length > 1) above.pop()
        continue
      }
      const found = directory.get(name)
      if (at === names.length - 1) return { directory, name, found, above }
      if (found === undefined) fail('ENOENT')
      if (!(found instanceof Map)) fail('ENOTDIR')
      above.push(found as Directory)
    }
    return { directory: above.at(-2) ?? root, name: undefined, found: above.at(-1), above }
  }
}

export interface File {
  sizeBytes: number
  /** The contents at some of `OFFSETS`. The other offsets are zeros or past the end. */
  held: Map<number, string>
}
const CHUNK_BYTES = 1_048_576
/** The offsets at which contents are compared: around chunk boundaries, and beyond the first block of a map. */
export const OFFSETS = [0, 1, 2, 3, 255, 256, 600].flatMap((chunk) =>
  [0, 1, CHUNK_BYTES - 1].map((at) => chunk * CHUNK_BYTES + at),
)
export type Directory = Map<string, Directory | File>

interface Found {
  readonly directory: Directory
  readonly name: string | undefined
  readonly found: Directory | File | undefined
  /** The directories from the root down to `directory`. */
  readonly above: readonly Directory[]
}

export type Step =
  | { readonly do: 'make-directory' | 'remove' | 'remove-directory' | 'mark' | 'unmark'; readonly path: string }
  | { readonly do: 'write' | 'truncate'; readonly path: string; readonly sizeBytes: number }
  | { readonly do: 'make-snapshot' | 'remove-snapshot'; readonly name: string }
  /** Advances time until retired maps have expired. */
  | { readonly do: 'wait' }
  | { readonly do: 'link' | 'copy' | 'rename'; readonly from: string; readonly to: string }
  | {
      /** Truncates a file to `keptBytes` and replaces one chunk. */
      readonly do: 'amend'
      readonly path: string
      readonly chunk: number
      readonly mark: string
      readonly keptBytes: number
      readonly isDrafted: boolean
    }

function cut(file: File, sizeBytes: number): File {
  for (const at of file.held.keys()) if (at >= sizeBytes) file.held.delete(at)
  return file
}

function requireReplaceable(found: Directory | File, isDirectory: boolean): void {
  if (found instanceof Map !== isDirectory) fail(isDirectory ? 'ENOTDIR' : 'EISDIR')
  if (found instanceof Map && found.size > 0) fail('ENOTEMPTY')
}

export class Failure extends Error {
  readonly code: PosixCode
  constructor(code: PosixCode) {
    super(code)
    this.code = code
  }
}

function fail(code: PosixCode): void {
  throw new Failure(code)
}
