import type { ChildProcess } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createWriteStream } from 'node:fs'
import { open } from 'node:fs/promises'
import { Transform } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { RoostError } from '../../../overlay/index.ts'
import { diskError } from '../../data/disk/index.ts'
import type { UnitUser } from '../isolation/index.ts'
import { helperPath, spawnClean } from '../system/index.ts'

/** The largest sandbox that can be checkpointed, equal to the download limit. */
const SANDBOX_BYTES_MAX = 64 * 1024 ** 3

/** How much of the start of tar's stderr is kept. */
const STDERR_CHARS_MAX = 2_000

export interface Archive {
  readonly bytes: number
  readonly sha256: string
}

/**
 * Archives a sandbox with its links, modes and times, skipping sockets. tar runs as the unit's user, so that links
 * cannot expose other files. Throws `UNIT_FAILED` on failure or if the sandbox is too large.
 */
export async function packSandbox(sandbox: string, file: string, user: UnitUser | undefined): Promise<Archive> {
  const hash = createHash('sha256')
  let bytes = 0
  const count = new Transform({
    transform(chunk: Buffer, _, done) {
      bytes += chunk.length
      hash.update(chunk)
      if (bytes <= SANDBOX_BYTES_MAX) done(null, chunk)
      else done(new RoostError('UNIT_FAILED', `the sandbox is larger than ${SANDBOX_BYTES_MAX} bytes`))
    },
  })
  const tar = spawnTar(['--create', '--file=-', '--format=posix', '.'], { sandbox, user, input: 'ignore' })
  const writing = pipeline(tar.stdout!, count, createWriteStream(file, { mode: 0o600 }))
  const [written, ended] = await Promise.allSettled([writing, success(tar)])
  if (written.status === 'rejected') throw diskError(written.reason, 'cannot archive the sandbox', 'UNIT_FAILED')
  if (ended.status === 'rejected') throw ended.reason
  return { bytes, sha256: hash.digest('hex') }
}

/** Restores a sandbox into an empty directory owned by `user`. `prefix` wraps tar. */
export async function unpackSandbox(
  file: string,
  sandbox: string,
  user: UnitUser | undefined,
  prefix: readonly string[] = [],
): Promise<void> {
  const archive = await open(file)
  try {
    const options = ['--extract', '--file=-', '--preserve-permissions', '--no-same-owner']
    await success(spawnTar(options, { sandbox, user, prefix, input: archive.fd }))
  } finally {
    await archive.close()
  }
}

interface TarOptions {
  readonly sandbox: string
  readonly user: UnitUser | undefined
  readonly prefix?: readonly string[]
  readonly input: number | 'ignore'
}

function spawnTar(options: readonly string[], { sandbox, user, input, prefix = [] }: TarOptions): ChildProcess {
  const env = { PATH: helperPath(), LC_ALL: 'C' }
  const [program = '', ...words] = [...prefix, 'tar', ...options]
  return spawnClean(program, words, { cwd: sandbox, ...user, env, stdio: [input, 'pipe', 'pipe'] })
}

async function success(tar: ChildProcess): Promise<void> {
  let diagnostics = ''
  tar.stderr!.on(
    'data',
    (chunk: Buffer) => (diagnostics = `${diagnostics}${chunk.toString()}`.slice(0, STDERR_CHARS_MAX)),
  )
  const [status] = (await once(tar, 'close').catch((cause: unknown) => {
    throw diskError(cause, 'tar could not be started', 'UNIT_FAILED')
  })) as [number | null]
  if (status !== 0)
    throw new RoostError('UNIT_FAILED', diagnostics.trim().split('\n', 1)[0] || `tar exited with status ${status}`)
}
