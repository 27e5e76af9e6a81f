import { posix } from 'node:path'
import { BLOCK_BYTES, checksumOf, FIELD, paddingOf, POSIX_MAGIC, TYPE_FLAGS } from './tar-format.ts'
import type { DataRange, TarHeader } from './tar-format.ts'

export const END_OF_ARCHIVE = Buffer.alloc(2 * BLOCK_BYTES)

/** The largest size or time that fits in a header. */
const OCTAL_MAX = 8 ** 11 - 1
/** Members have no local user id. With 0, `tar x` as root would turn their set-user-id files into root's. */
const NOBODY = 65_534

/** Encodes all that precedes an entry's data. With `ranges`, the file is sparse and only those ranges follow. */
export function encodeHeader(header: TarHeader, ranges?: readonly DataRange[]): Buffer {
  const { type, mode, modifiedMs, target = '' } = header
  const records = new Map<string, Buffer | string>(header.records)
  let { path, sizeBytes } = header
  let map: Buffer = Buffer.alloc(0)
  if (ranges) {
    records.set('GNU.sparse.major', '1').set('GNU.sparse.minor', '0')
    records.set('GNU.sparse.name', path).set('GNU.sparse.realsize', String(sizeBytes))
    // A reader that knows no sparse files then unpacks the raw data under another name.
    path = `./GNUSparseFile.0/${posix.basename(path)}`
    map = padded(Buffer.from(`${[ranges.length + 1, ...ranges.flat(), sizeBytes, 0].join('\n')}\n`))
    sizeBytes = ranges.reduce((sum, [, length]) => sum + length, map.length)
  } else if (!fitsHeader(path)) records.set('path', path)
  if (!fitsHeader(target)) records.set('linkpath', target)
  if (sizeBytes > OCTAL_MAX) records.set('size', String(sizeBytes))
  const mtime = Math.floor(modifiedMs / 1_000)
  records.set('mtime', `${mtime}.${String(modifiedMs % 1_000).padStart(3, '0')}`)
  const block = blockOf({ name: path, type: TYPE_FLAGS[type], linkname: target, mode, size: sizeBytes, mtime })
  return Buffer.concat([encodeRecords('x', records), block, map])
}

/** Encodes pax records for the next entry (`x`) or for the whole archive (`g`). */
export function encodeRecords(type: 'x' | 'g', records: ReadonlyMap<string, Buffer | string>): Buffer {
  const body = Buffer.concat(
    [...records].flatMap(([key, value]) => {
      const rest = Buffer.concat([Buffer.from(` ${key}=`), Buffer.from(value), Buffer.from('\n')])
      // The length includes its own digits.
      const length = rest.length + String(rest.length + String(rest.length).length).length
      return [Buffer.from(String(length)), rest]
    }),
  )
  return Buffer.concat([blockOf({ name: 'PaxHeader', type, mode: 0o644, size: body.length, mtime: 0 }), padded(body)])
}

function blockOf(fields: Partial<Record<keyof typeof FIELD, string | number>>): Buffer {
  const block = Buffer.alloc(BLOCK_BYTES)
  for (const [name, value] of Object.entries({ ...fields, uid: NOBODY, gid: NOBODY, magic: POSIX_MAGIC })) {
    const [from, until] = FIELD[name as keyof typeof FIELD]
    const text =
      typeof value === 'string'
        ? value
        : Math.min(value, OCTAL_MAX)
            .toString(8)
            .padStart(until - from - 1, '0')
    block.write(text, from, until - from)
  }
  block.write(`${checksumOf(block).toString(8).padStart(6, '0')}\0 `, FIELD.checksum[0])
  return block
}

function fitsHeader(text: string): boolean {
  return /^[ -~]{0,100}$/.test(text)
}

function padded(bytes: Buffer): Buffer {
  return Buffer.concat([bytes, Buffer.alloc(paddingOf(bytes.length))])
}
