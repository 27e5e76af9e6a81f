import { readdirSync, readlinkSync } from 'node:fs'
import { decodeEscaped, decodeEscapedParts, encodeEscaped } from '../../../lib/common/index.ts'

/** Converts a path that may have escaped bytes into an argument for `node:fs`. */
export function diskPath(path: string): string | Buffer {
  return path.isWellFormed() ? path : encodeEscaped(path)
}

/** Lists a directory in sorted order. Names that are not UTF-8 have escaped bytes. */
export function listNames(directory: string): string[] {
  const names = readdirSync(diskPath(directory))
  const isLossy = names.some((name) => name.includes('\uFFFD'))
  return (isLossy ? readdirSync(diskPath(directory), 'buffer').map(decodeEscaped) : names).sort()
}

/** Reads the target of a symbolic link. */
export function readTarget(link: string): string {
  return decodeEscaped(readlinkSync(diskPath(link), 'buffer'))
}

/** Returns the directory of a relative path, which is empty at the top level. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')))
}

/** Converts paths, or text that contains some, so that each name is written as `listNames` writes it. */
export function decodePath(bytes: Buffer): string {
  return decodeEscapedParts(bytes, /[^/\0\n]+/g)
}

/** The file in a snapshot that tells a worker which of the folder's files are results. */
export const PROVENANCE_NAME = '.roost-provenance'
