import { createHash, type Hash } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { chown, mkdir, open } from 'node:fs/promises'
import { join } from 'node:path'
import { Duplex, Transform } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import { RoostError } from '../../../overlay/index.ts'
import { NOBODY, type Isolator } from '../isolation/index.ts'
import { unusable } from './image.ts'
import type { Layers } from './layers.ts'
import { decompressZstd, isZstd } from '../../../lib/common/streams/index.ts'
import { spawnClean } from '../system/index.ts'
import { SCRIPTS } from '../scripts/index.ts'

/**
 * Options for unpacking. Archives are untrusted and may try to escape through `..`, links or devices, so tar(1) runs
 * isolated like a unit: unprivileged, and able to write only to the destination. Ownership is discarded and all files
 * are made readable.
 */

export interface Unpacking {
  /** A private directory in which `root` is created. */
  readonly workDirectory: string
  /** The maximum total size of the decompressed archives. */
  readonly bytesMax: number
  readonly isolator: Isolator
  /** The image's name, for error messages. */
  readonly image: string
  readonly signal: AbortSignal
}

/** How much of the end of a failed command's stderr is kept. */
const STDERR_CHARS_MAX = 2_000

/**
 * Unpacks layers in order and returns the root directory and its size. Throws `UNIT_FAILED` if they are corrupt or too
 * large.
 */
export async function unpack(
  { files, diffIds }: Pick<Layers, 'files' | 'diffIds'>,
  unpacking: Unpacking,
): Promise<{ readonly root: string; readonly bytes: number }> {
  const { workDirectory, isolator, image, bytesMax } = unpacking
  const [root, tmp, view] = ['root', 'tmp', 'view'].map((name) => join(workDirectory, name)) as [string, string, string]
  for (const path of [root, tmp, view]) await mkdir(path, { recursive: true, mode: 0o755 })
  if (NOBODY) for (const path of [root, tmp]) await chown(path, NOBODY.uid, NOBODY.gid)
  const own = { work: root, cwd: root, tmp, root: view, user: NOBODY }
  const wrapper = isolator.wrap({ ...own, ...NOTHING_ELSE })
  let bytes = 0
  for (const [index, archive] of files.entries()) {
    const bytesLeft = bytesMax - bytes
    if (index > 0)
      await run([...wrapper, '/bin/sh', '-c', SCRIPTS['apply-whiteouts.sh']], { archive, bytesLeft }, unpacking)
    const [algorithm, expected] = diffIds?.[index]?.split(':') ?? []
    const hash = algorithm === undefined ? undefined : createHash(algorithm)
    bytes += await run(
      [...wrapper, '/bin/sh', '-c', SCRIPTS['extract-layer.sh']],
      { archive, bytesLeft, hash },
      unpacking,
    )
    if (hash?.digest('hex') !== expected)
      throw unusable(image, `layer ${index + 1} does not match its checksum in diff_ids; export the image again`)
  }
  await run([...wrapper, '/bin/sh', '-c', SCRIPTS['finish-image.sh']], undefined, unpacking)
  if (bytes === 0) throw unusable(image, 'it is empty')
  return { root, bytes }
}

const NOTHING_ELSE = {
  socketDirectory: undefined,
  peersDirectory: undefined,
  imageRoot: undefined,
  hasNetwork: false,
} as const

interface Input {
  readonly archive: string
  readonly bytesLeft: number
  /** Receives the decompressed bytes. */
  readonly hash?: Hash | undefined
}

/** The errors of a stream whose reader has exited. */
/** Enough for the magic number of a SIF file, which follows a launch line of 32 bytes. */
const HEAD_BYTES = 48
const CLOSED_PIPE_CODES: readonly (string | undefined)[] = ['EPIPE', 'ECANCELED', 'ERR_STREAM_PREMATURE_CLOSE']

/** Runs a command with the decompressed archive on stdin, and returns the number of bytes sent. */
async function run(
  [program, ...words]: readonly string[],
  input: Input | undefined,
  { image, signal, bytesMax }: Unpacking,
): Promise<number> {
  const decompressor = input && (await decompressorFor(input.archive, image))
  const child = spawnClean(program!, words, { stdio: ['pipe', 'ignore', 'pipe'], signal, killSignal: 'SIGKILL' })
  let diagnostics = ''
  child.stderr.on(
    'data',
    (chunk: Buffer) => (diagnostics = `${diagnostics}${chunk.toString()}`.slice(-STDERR_CHARS_MAX)),
  )
  let bytes = 0
  const count = new Transform({
    transform(chunk: Buffer, _, done) {
      bytes += chunk.length
      input?.hash?.update(chunk)
      if (bytes <= input!.bytesLeft) done(null, chunk)
      else done(unusable(image, `it unpacks to more than ${bytesMax} bytes`))
    },
  })
  const feeding = input
    ? pipeline([createReadStream(input.archive), ...(decompressor ? [decompressor] : []), count, child.stdin])
    : child.stdin.end()
  const [fed, ended] = await Promise.allSettled([feeding, once(child, 'close') as Promise<[number | null]>])
  if (ended.status === 'rejected') throw unusable(image, 'unpacking timed out', ended.reason)
  // A closed pipe is not an error in itself: tar stops at the end-of-archive marker, and reports failures by its
  // status.
  const isPipeClosed =
    fed.status === 'rejected' && CLOSED_PIPE_CODES.includes((fed.reason as NodeJS.ErrnoException).code)
  if (fed.status === 'rejected' && !isPipeClosed)
    throw fed.reason instanceof RoostError
      ? fed.reason
      : unusable(image, `it cannot be read (${(fed.reason as Error).message}); export the image again`, fed.reason)
  const [status] = ended.value
  if (status !== 0) throw unusable(image, diagnostics.trim().split('\n', 1)[0] || `tar exited with status ${status}`)
  return bytes
}

/** Chooses a decompressor by magic number. Returns undefined for an uncompressed archive. */
async function decompressorFor(file: string, image: string): Promise<Duplex | undefined> {
  const handle = await open(file)
  const { buffer } = await handle.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0).finally(() => handle.close())
  const start = buffer.toString('hex')
  if (start.startsWith('1f8b')) return createGunzip()
  if (isZstd(buffer)) return Duplex.from(decompressZstd)
  if (start.startsWith('fd377a58') || start.startsWith('425a68'))
    throw unusable(image, 'xz and bzip2 are not supported; use gzip or zstd')
  if (buffer.includes('SIF_MAGIC')) throw unusable(image, 'it is a SIF file; run it with `apptainer exec` instead')
  return undefined
}
