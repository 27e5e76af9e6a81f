import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { PARTS_COUNT_MAX } from '../../protocol/index.ts'
import { S3Error, type Algorithm, type Checksum } from '../wire/index.ts'

/** A part of a completed multipart upload. */
export interface ObjectPart {
  readonly sizeBytes: number
  readonly checksum?: Checksum | undefined
}

/** The stored form. Parts mostly have the same size, so their sizes are run-length encoded. */
const partsShape = shape.record({
  runs: shape.list(shape.record({ bytes: shape.integer(), count: shape.integer(1, PARTS_COUNT_MAX) }), PARTS_COUNT_MAX),
  checksums: shape.optional(shape.list(shape.text(128), PARTS_COUNT_MAX)),
})

/** Returns the JSON texts that can describe these parts in a note, the most complete first. */
export function describeParts(parts: readonly ObjectPart[], hasChecksums: boolean): string[] {
  const runs: { bytes: number; count: number }[] = []
  for (const { sizeBytes } of parts) {
    const last = runs.at(-1)
    if (last?.bytes === sizeBytes) last.count++
    else runs.push({ bytes: sizeBytes, count: 1 })
  }
  const checksums = parts.flatMap(({ checksum }) => checksum?.value ?? [])
  const forms = hasChecksums && checksums.length === parts.length ? [{ runs, checksums }, { runs }] : [{ runs }]
  return forms.map((form) => JSON.stringify(form))
}

/** Parses the parts of an object of this size. */
export function parseParts(json: string, sizeBytes: number, algorithm: Algorithm | undefined): ObjectPart[] {
  const { runs, checksums } = readParts(json)
  const partsCount = runs.reduce((sum, { count }) => sum + count, 0)
  if (partsCount > PARTS_COUNT_MAX || runs.reduce((sum, { bytes, count }) => sum + bytes * count, 0) !== sizeBytes)
    throw mismatch()
  return runs
    .flatMap(({ bytes, count }) => Array.from({ length: count }, () => bytes))
    .map((bytes, at) => {
      const value = checksums?.[at]
      return { sizeBytes: bytes, checksum: algorithm && value ? { algorithm, value } : undefined }
    })
}

function readParts(json: string): ShapeOf<typeof partsShape> {
  try {
    return partsShape(JSON.parse(json), 'parts')
  } catch {
    throw mismatch()
  }
}

function mismatch(): S3Error {
  return new S3Error('InvalidPart', 'the recorded parts do not match the object; read it whole or by ranges')
}
