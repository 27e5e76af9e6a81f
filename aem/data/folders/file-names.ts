import { isUtf8 } from 'node:buffer'
import { readdirSync, readlinkSync } from 'node:fs'

/**
 * File names are bytes. In a name that is not UTF-8, each byte above 0x7F is written as the lone surrogate 0xDC00 plus
 * the byte, like Python's `surrogateescape`. Such strings survive JSON, and `diskPath` turns them back.
 */
const ESCAPE_BASE = 0xdc00
const ESCAPED = /([\uDC80-\uDCFF])/u

/** Converts a path that may have escaped bytes into an argument for `node:fs`. */
export function diskPath(path: string): string | Buffer {
  if (path.isWellFormed()) return path
  const parts = path.split(ESCAPED)
  return Buffer.concat(
    parts.map((part, at) => (at % 2 ? Buffer.of(part.charCodeAt(0) - ESCAPE_BASE) : Buffer.from(part))),
  )
}

/** Lists a directory in sorted order. */
export function listNames(directory: string): string[] {
  const names = readdirSync(diskPath(directory))
  const isLossy = names.some((name) => name.includes('\uFFFD'))
  return (isLossy ? readdirSync(diskPath(directory), 'buffer').map(escaped) : names).sort()
}

/** Reads the target of a symbolic link. */
export function readTarget(link: string): string {
  return escaped(readlinkSync(diskPath(link), 'buffer'))
}

/** Returns the directory of a relative path, which is empty at the top level. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')))
}

/** Converts paths, or text that contains some, so that each name is written as `listNames` writes it. */
export function decodePath(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString()
  return bytes.toString('latin1').replaceAll(/[^/\0\n]+/g, (name) => escaped(Buffer.from(name, 'latin1')))
}

function escaped(name: Buffer): string {
  if (isUtf8(name)) return name.toString()
  return String.fromCharCode(...Array.from(name, (byte) => (byte < 0x80 ? byte : ESCAPE_BASE + byte)))
}
