import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { Crc } from './crc.ts'
import { S3Error } from './errors.ts'

export const ALGORITHMS = ['crc32', 'crc32c', 'crc64nvme', 'md5', 'sha1', 'sha256', 'sha512'] as const
export type Algorithm = (typeof ALGORITHMS)[number]

export interface Checksum {
  readonly algorithm: Algorithm
  /** The digest in base64. A composite checksum is followed by `-` and the number of parts. */
  readonly value: string
}

interface Hasher {
  update(bytes: Uint8Array): void
  digest(): Buffer
}

const CRCS: Readonly<Partial<Record<Algorithm, Crc>>> = {
  crc32: new Crc(32, 0xedb88320n),
  crc32c: new Crc(32, 0x82f63b78n),
  crc64nvme: new Crc(64, 0x9a6c9329ac4bc9b5n),
}

export function isCrc(algorithm: Algorithm): boolean {
  return algorithm in CRCS
}

export function algorithmNamed(name: string): Algorithm {
  const algorithm = ALGORITHMS.find((known) => known === name.toLowerCase())
  if (algorithm) return algorithm
  throw new S3Error('InvalidRequest', `unsupported checksum algorithm ${name}; use one of ${ALGORITHMS.join(', ')}`)
}

export function createHasher(algorithm: Algorithm): Hasher {
  const crc = CRCS[algorithm]
  if (!crc) return createHash(algorithm)
  let value = 0n
  return {
    update(bytes) {
      // zlib restarts its CRC if it is given an empty buffer.
      if (bytes.length === 0) return
      value = algorithm === 'crc32' ? BigInt(crc32(bytes, Number(value))) : crc.update(value, bytes)
    },
    digest: () => crc.toBytes(value),
  }
}

/** Derives an object's checksum from those of its parts: the CRC of all its bytes, or a checksum of the checksums. */
export function combineChecksums(
  { algorithm, isFullObject }: { readonly algorithm: Algorithm; readonly isFullObject: boolean },
  parts: readonly { readonly value: string; readonly sizeBytes: number }[],
): Checksum {
  const crc = CRCS[algorithm]
  if (crc && isFullObject) {
    const crcs = parts.map(({ value, sizeBytes }) => ({
      crc: BigInt(`0x0${Buffer.from(value, 'base64').toString('hex')}`),
      sizeBytes,
    }))
    return { algorithm, value: crc.toBytes(crc.combine(crcs)).toString('base64') }
  }
  const hasher = createHasher(algorithm)
  for (const { value } of parts) hasher.update(Buffer.from(value, 'base64'))
  return { algorithm, value: `${hasher.digest().toString('base64')}-${parts.length}` }
}
