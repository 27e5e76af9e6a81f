import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'

/** The flag for UTF-8 names, and the "version made by" that declares Unix modes. */
const [UTF8, UNIX] = [0x800, 0x314]

/** Packs files into a wheel (PEP 427) and adds their RECORD. `stem` is `NAME-VERSION`. The bytes are reproducible. */
export function packWheel(
  stem: string,
  files: ReadonlyMap<string, Buffer>,
  executables: ReadonlySet<string> = new Set(),
): Buffer {
  const record = `${stem}.dist-info/RECORD`
  const rows = [...files].map(([path, bytes]) => {
    const field = /[",]/.test(path) ? `"${path.replaceAll('"', '""')}"` : path
    return `${field},sha256=${hash('sha256', bytes, 'base64url')},${bytes.length}\n`
  })
  return zip(new Map(files).set(record, Buffer.from(`${rows.join('')}${record},,\n`)), executables)
}

/** Returns an uncompressed ZIP archive in which every file is dated 1 January 1980. */
function zip(files: ReadonlyMap<string, Buffer>, executables: ReadonlySet<string>): Buffer {
  const entries: Buffer[] = []
  const headers: Buffer[] = []
  let offset = 0
  for (const [path, bytes] of files) {
    const name = Buffer.from(path)
    // Version, flags, method, time and date; checksum and both sizes; lengths of the name and the extra field.
    const common = [
      uints(2, 20, UTF8, 0, 0, 33),
      uints(4, crc32(bytes), bytes.length, bytes.length),
      uints(2, name.length, 0),
    ]
    const entry = Buffer.concat([uints(4, 0x04034b50), ...common, name, bytes])
    entries.push(entry)
    const mode = executables.has(path) ? 0o100755 : 0o100644
    headers.push(uints(4, 0x02014b50), uints(2, UNIX), ...common, uints(2, 0, 0, 0, 0, mode), uints(4, offset), name)
    offset += entry.length
  }
  const directory = Buffer.concat(headers)
  const end = [
    uints(4, 0x06054b50),
    uints(2, 0, 0, files.size, files.size),
    uints(4, directory.length, offset),
    uints(2, 0),
  ]
  return Buffer.concat([...entries, directory, ...end])
}

function uints(widthBytes: number, ...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(widthBytes * values.length)
  values.forEach((value, index) => bytes.writeUIntLE(value, index * widthBytes, widthBytes))
  return bytes
}
