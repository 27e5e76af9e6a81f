import { createReadStream } from 'node:fs'
import { dirname, relative } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import type { EnvironmentFiles } from './collect.ts'

const BLOCK_BYTES = 512
const NAME_BYTES_MAX = 100

/**
 * Yields an environment's files as a GNU tar archive, in the layout of `ENVIRONMENT_ARCHIVE`. The bytes depend only on
 * the files' contents, relative paths and execute bits, so that their hash identifies the environment.
 */
export async function* archiveOf({ main, files }: EnvironmentFiles): AsyncGenerator<Uint8Array, void, void> {
  let root = dirname(main)
  for (const path of files.keys()) while (relative(root, path).startsWith('../')) root = dirname(root)
  yield entry('main', Buffer.from(relative(root, main)))
  for (const [path, file] of [...files].toSorted(([one], [other]) => (one < other ? -1 : 1))) {
    const name = `files/${relative(root, path)}`
    if (Buffer.byteLength(name) > NAME_BYTES_MAX) yield entry('././@LongLink', Buffer.from(`${name}\0`), 'L')
    if (!('size' in file)) {
      yield entry(name, 'text' in file ? Buffer.from(file.text) : file.bytes)
      continue
    }
    yield header(name, { size: file.size, mode: file.isExecutable ? 0o755 : 0o644, type: '0' })
    const { source = path } = file
    const stream = createReadStream(source)
    yield* stream
    if (stream.bytesRead !== file.size) throw new RoostError('FILE_UNREADABLE', `${source} changed while it was read`)
    yield padding(file.size)
  }
  yield Buffer.alloc(2 * BLOCK_BYTES)
}

function entry(name: string, bytes: Buffer, type = '0'): Buffer {
  return Buffer.concat([header(name, { size: bytes.length, mode: 0o644, type }), bytes, padding(bytes.length)])
}

function header(name: string, { size, mode, type }: { size: number; mode: number; type: string }): Buffer {
  const block = Buffer.alloc(BLOCK_BYTES)
  block.write(name, 0, NAME_BYTES_MAX)
  const [id, time, blankChecksum] = [octal(0, 8), octal(0, 12), ' '.repeat(8)]
  block.write([octal(mode, 8), id, id, octal(size, 12), time, blankChecksum, type].join(''), NAME_BYTES_MAX)
  block.write('ustar  ', 257)
  const checksum = block.reduce((sum, byte) => sum + byte)
  block.write(octal(checksum, 7), 148)
  return block
}

function octal(value: number, width: number): string {
  return `${value.toString(8).padStart(width - 1, '0')}\0`
}

function padding(size: number): Buffer {
  return Buffer.alloc((BLOCK_BYTES - (size % BLOCK_BYTES)) % BLOCK_BYTES)
}
