import { decodeEscaped } from '../../../lib/common/index.ts'
import { ByteReader } from '../../../lib/common/streams/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { BLOCK_BYTES, checksumOf, FIELD, paddingOf, POSIX_MAGIC, type DataRange, type TarHeader } from './tar-format.ts'

/** The limit on the extended headers of one entry, and on the map of one sparse file. */
const HEADER_BYTES_MAX = 16 * 1_048_576
/** The last millisecond of the year 9999. Later and negative times are clamped. */
const TIME_MS_MAX = 253_402_300_799_999
const ZEROS = Buffer.alloc(1_048_576)

const TYPES: Readonly<Record<string, TarHeader['type']>> = {
  '': 'file',
  0: 'file',
  7: 'file',
  S: 'file',
  1: 'hard-link',
  2: 'link',
  5: 'directory',
  D: 'directory',
}

export type TarEntry =
  /** `body` has the contents with the holes filled in. It is valid until the next entry is requested. */
  | (TarHeader & { readonly body: AsyncIterable<Buffer> })
  | { readonly type: 'special'; readonly path: string }
  | { readonly type: 'global'; readonly records: ReadonlyMap<string, Buffer> }

/** Reads an archive in the v7, ustar, GNU or pax format. Throws `ARCHIVE_INVALID` if it is damaged or truncated. */
export async function* readTar(source: AsyncIterable<Buffer>, name: string): AsyncGenerator<TarEntry, void, void> {
  const reader = new ByteReader(source, 'the archive')
  const explained = async function* <Item>(items: AsyncIterable<Item>): AsyncGenerator<Item, void, void> {
    try {
      yield* items
    } catch (cause) {
      if (cause instanceof RoostError) throw cause
      const reason = (cause as Error).message
      if (reader.position > BLOCK_BYTES)
        throw new RoostError('ARCHIVE_INVALID', `${name} is damaged at byte ${reader.position}: ${reason}`, { cause })
      throw new RoostError('ARCHIVE_INVALID', `${name} is not a tar archive: ${reason}`, {
        cause,
        hint: 'check it with `tar tf`; `roost fs put` stores a file as it is',
      })
    }
  }
  for await (const entry of explained(entriesOf(reader)))
    yield 'body' in entry ? { ...entry, body: explained(entry.body) } : entry
}

async function* entriesOf(reader: ByteReader): AsyncGenerator<TarEntry, void, void> {
  // Version 0.0 of the sparse format repeats its keys, so the records stay a list until the entry is complete.
  let pending: (readonly [string, Buffer])[] = []
  for (let start = 0; ;) {
    const block = await reader.read(BLOCK_BYTES)
    if (isZeros(block)) break
    if (!isTarHeader(block)) throw new Error('a header has the wrong checksum')
    const flag = textOf(block.subarray(...FIELD.type))
    if (/[xXgLK]/.test(flag)) {
      const sizeBytes = sizeOf(numberOf(block.subarray(...FIELD.size)))
      if (reader.position - start + sizeBytes > HEADER_BYTES_MAX) throw new Error('an extended header is too large')
      const body = (await reader.read(sizeBytes + paddingOf(sizeBytes))).subarray(0, sizeBytes)
      if (flag === 'L' || flag === 'K') pending.push([flag === 'L' ? 'path' : 'linkpath', body])
      else if (flag === 'g') yield { type: 'global', records: new Map(recordsOf(body)) }
      else pending = pending.concat([...recordsOf(body)])
      if (pending.length > 0) continue
    } else yield* entryOf(reader, block, pending.splice(0))
    start = reader.position
  }
  if (pending.length > 0) throw new Error('an extended header has no entry')
  // This also makes the decompressor verify its checksum.
  for await (const part of reader.stream(Infinity))
    if (!isZeros(part)) throw new Error('data follows the end marker; import concatenated archives one by one')
}

async function* entryOf(
  reader: ByteReader,
  block: Buffer,
  list: readonly (readonly [string, Buffer])[],
): AsyncGenerator<TarEntry, void, void> {
  const records = new Map(list)
  const field = (name: keyof typeof FIELD): Buffer => block.subarray(FIELD[name][0], FIELD[name][1])
  const record = (key: string): string | undefined => textOf(records.get(key) ?? Buffer.alloc(0)) || undefined
  const flag = textOf(field('type'))
  const prefix = field('magic').toString() === POSIX_MAGIC ? textOf(field('prefix')) : ''
  const path = record('GNU.sparse.name') ?? record('path') ?? `${prefix && `${prefix}/`}${textOf(field('name'))}`
  const storedBytes = /[15]/.test(flag) ? 0 : sizeOf(record('size') ?? numberOf(field('size')))
  const oldMap = flag === 'S' ? await readOldMap(reader, block) : undefined
  const end = reader.position + storedBytes
  const type = TYPES[flag] === 'file' && path.endsWith('/') ? 'directory' : TYPES[flag]
  if (type) {
    const realSize = oldMap
      ? numberOf(block.subarray(483, 495))
      : (record('GNU.sparse.realsize') ?? record('GNU.sparse.size'))
    const sizeBytes = sizeOf(realSize ?? storedBytes)
    const map = realSize === undefined ? [0, storedBytes] : (oldMap ?? (await readPaxMap(reader, list)))
    const body = contentsOf(reader, rangesOf(map, { sizeBytes, dataBytes: end - reader.position }), sizeBytes)
    yield {
      path,
      type,
      mode: sizeOf(numberOf(field('mode'))) & 0o7777,
      modifiedMs: timeOf(record('mtime') ?? String(numberOf(field('mtime')))),
      sizeBytes,
      target: type === 'link' || type === 'hard-link' ? (record('linkpath') ?? textOf(field('linkname'))) : undefined,
      records,
      body,
    }
    // An upload that was refused may still be reading. It must not mistake this for the end of the file.
    await body.throw(new Error('the entry was skipped')).catch(() => {})
  } else if (/[346]/.test(flag)) yield { type: 'special', path }
  else if (flag !== 'V') throw new Error(`entries of type ${JSON.stringify(flag)} are not supported`)
  await reader.skip(end + paddingOf(storedBytes) - reader.position)
}

async function* contentsOf(
  reader: ByteReader,
  ranges: readonly DataRange[],
  sizeBytes: number,
): AsyncGenerator<Buffer, void, void> {
  let position = 0
  for (const [from, length] of [...ranges, [sizeBytes, 0] as const]) {
    for (; position < from; position += ZEROS.length) yield ZEROS.subarray(0, from - position)
    yield* reader.stream(length)
    position = from + length
  }
}

/** Reads the map of a sparse file in the GNU format: pairs in the header, continued in further blocks. */
async function readOldMap(reader: ByteReader, header: Buffer): Promise<number[]> {
  const map: number[] = []
  for (let part = header.subarray(386, 483); ; part = (await reader.read(BLOCK_BYTES)).subarray(0, 505)) {
    for (let at = 0; at + 12 < part.length && part[at] !== 0; at += 12) map.push(numberOf(part.subarray(at, at + 12)))
    if (part.at(-1) === 0) return map
    if (12 * map.length > HEADER_BYTES_MAX) throw new Error('a sparse file has too many holes')
  }
}

/** Reads the map of a sparse file in the pax format: records in versions 0.0 and 0.1, and lines of data in 1.0. */
async function readPaxMap(reader: ByteReader, records: readonly (readonly [string, Buffer])[]): Promise<string[]> {
  if (!records.some(([key, value]) => key === 'GNU.sparse.major' && textOf(value) === '1'))
    return records.flatMap(([key, value]) =>
      /^GNU\.sparse\.(offset|numbytes|map)$/.test(key) ? textOf(value).split(',') : [],
    )
  const lines = ['']
  for (let bytes = 0; bytes < HEADER_BYTES_MAX; bytes += BLOCK_BYTES) {
    lines.push(
      ...`${lines.pop()?.slice(0, BLOCK_BYTES)}${(await reader.read(BLOCK_BYTES)).toString('latin1')}`.split('\n'),
    )
    const count = 2 * sizeOf(lines[0])
    if (lines.length > count + 1) return lines.slice(1, count + 1)
  }
  throw new Error('a sparse file has too many holes')
}

function rangesOf(map: readonly (string | number)[], expected: { sizeBytes: number; dataBytes: number }): DataRange[] {
  const ranges: DataRange[] = []
  let [position, dataBytes] = [0, 0]
  for (let at = 0; at < map.length; at += 2) {
    const [from, length] = [sizeOf(map[at]), sizeOf(map[at + 1])]
    if (from < position || from + length > expected.sizeBytes) throw new Error('the map of a sparse file is invalid')
    ranges.push([from, length])
    position = from + length
    dataBytes += length
  }
  if (dataBytes !== expected.dataBytes) throw new Error('the map of a sparse file does not match its data')
  return ranges
}

function* recordsOf(body: Buffer): Generator<readonly [string, Buffer]> {
  for (let rest = body; rest.length > 0 && rest[0] !== 0;) {
    const [space, equals] = [rest.indexOf(' '), rest.indexOf('=')]
    const length = sizeOf(rest.toString('latin1', 0, space))
    if (equals < space || length <= equals || rest[length - 1] !== 0x0a) throw new Error('a pax record is malformed')
    yield [decodeEscaped(rest.subarray(space + 1, equals)), rest.subarray(equals + 1, length - 1)]
    rest = rest.subarray(length)
  }
}

export function isTarHeader(block: Buffer): boolean {
  return block.length === BLOCK_BYTES && numberOf(block.subarray(...FIELD.checksum)) === checksumOf(block)
}

function textOf(field: Buffer): string {
  const end = field.indexOf(0)
  return decodeEscaped(end < 0 ? field : field.subarray(0, end))
}

/** Parses a field in octal or in GNU's base 256. Returns -1 for any negative number, and `NaN` for an invalid one. */
function numberOf(field: Buffer): number {
  if (field[0] === 0xff) return -1
  if (field[0] === 0x80) return field.subarray(1).reduce((sum, byte) => sum * 256 + byte, 0)
  return Number(`0o0${textOf(field).trim()}`)
}

function sizeOf(value: string | number | undefined): number {
  if (/^\d{1,15}$/.test(String(value))) return Number(value)
  throw new Error('a header has an invalid number')
}

function timeOf(text: string): number {
  const [, sign, seconds, fraction = ''] = /^(-?)(\d+)(?:\.(\d*))?$/.exec(text) ?? []
  if (seconds === undefined) throw new Error('a header has an invalid time')
  return sign ? 0 : Math.min(TIME_MS_MAX, Number(seconds + fraction.padEnd(3, '0').slice(0, 3)))
}

function isZeros(bytes: Buffer): boolean {
  return bytes.every((byte) => byte === 0)
}
