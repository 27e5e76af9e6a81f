/**
 * The file of a grown grid: the line `roost-sim-grid VERSION SHA256`, then the gzipped body that the hash covers. The
 * body is in V8's serialisation format, which stores typed arrays directly and stays readable in later versions.
 */
import { createHash } from 'node:crypto'
import { deserialize, serialize } from 'node:v8'
import { gunzipSync, gzipSync } from 'node:zlib'
import { RoostError } from '../../../overlay/error/index.ts'
import type { GridTables } from './tables.ts'

/** Everything that determines how a grid grows. Each value is a phrase for messages, such as `--seed 1`. */
export type GrowthParameters = Readonly<Record<string, string>>

export interface SavedGrid {
  readonly parameters: GrowthParameters
  readonly tables: GridTables
}

const MAGIC = 'roost-sim-grid'
const VERSION = '1'
const HEADER_BYTES_MAX = 128
const REVISION = /^revision \w+/

export function encodeGrid(grid: SavedGrid): Buffer {
  const body = gzipSync(serialize(grid), { level: 1 })
  return Buffer.concat([Buffer.from(`${MAGIC} ${VERSION} ${sha256(body)}\n`), body])
}

/**
 * Decodes the contents of `file`. Throws `USAGE` unless it is an intact grid that was grown with `wanted`. Only the revision
 * of the protocols may differ, so that the file outlasts an upgrade.
 */
export function decodeGrid(bytes: Buffer, file: string, wanted: GrowthParameters): SavedGrid {
  const refusal = (reason: string, hint = 'delete the file to grow the grid again'): RoostError =>
    new RoostError('USAGE', `--reuse: ${file} ${reason}`, { file, hint })
  const [header = ''] = bytes.toString('latin1', 0, HEADER_BYTES_MAX).split('\n')
  const [magic, version = '', checksum] = header.split(' ')
  if (magic !== MAGIC) throw refusal('is not a saved grid', 'name a file that does not exist yet, or a directory')
  if (version !== VERSION && /^\d+$/.test(version))
    throw refusal(`has format ${version}, but this version of roost reads format ${VERSION}`)
  const body = bytes.subarray(header.length + 1)
  if (version !== VERSION || sha256(body) !== checksum) throw refusal('is damaged: its checksum does not match')
  let saved: SavedGrid
  try {
    saved = deserialize(gunzipSync(body)) as SavedGrid
  } catch {
    throw refusal('cannot be decoded; a newer Node.js may have written it')
  }
  const differing = Object.keys(wanted).find(
    (name) => saved.parameters[name]?.replace(REVISION, '') !== wanted[name]!.replace(REVISION, ''),
  )
  if (differing === undefined) return saved
  throw refusal(
    `was grown with ${saved.parameters[differing] ?? 'other parameters'}, but this run has ${wanted[differing]}`,
    'use the same parameters, or give --reuse a directory, which keeps one grid for each combination',
  )
}

export function sha256(data: string | Buffer): string {
  return createHash('sha256').update(data).digest('hex')
}
