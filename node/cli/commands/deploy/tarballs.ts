import { createHash } from 'node:crypto'
import { globSync } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { runProgram } from '../../../../lib/common/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { findInstallation, versionIdOf } from '../../../service/index.ts'

const PACK_MS = 10 * 60_000
export const BUILD_HINT =
  'build one in a checkout with `npm run package -- --arch amd64|arm64`, and name it with --package'

export interface Tarball {
  /** What `uname -sm` prints on the machines that can run it. */
  readonly platform: string
  /** A hash of the contents, which names the installed copy. */
  readonly id: string
  readonly bytes: Uint8Array
}

/** Loads the tarballs in `files`, and adds this installation for its own platform unless one of them is for that. */
export async function loadTarballs(files: readonly string[], entry: string): Promise<Tarball[]> {
  const { home, kind } = findInstallation(entry)
  const isCheckout = kind === 'checkout'
  const built = isCheckout && files.length === 0 ? globSync('dist/packages/*.tar.gz', { cwd: home }) : []
  const paths = [...files, ...built.map((path) => join(home, path))]
  const tarballs = await Promise.all(paths.map((path) => readTarball(path, platformOf(path))))
  const own = process.arch === 'arm64' ? 'Linux aarch64' : 'Linux x86_64'
  const isSelfContained = !isCheckout && process.platform === 'linux' && process.execPath.startsWith(`${home}/`)
  if (isSelfContained && !tarballs.some(({ platform }) => platform === own)) tarballs.push(await pack(home, own))
  if (tarballs.length > 0) return tarballs
  throw new RoostError('USAGE', 'there is no tarball to install', { hint: BUILD_HINT })
}

function platformOf(path: string): string {
  const architecture = /-linux-(amd64|arm64)[^/]*\.tar\.gz$/.exec(path)?.[1]
  if (architecture) return architecture === 'arm64' ? 'Linux aarch64' : 'Linux x86_64'
  throw new RoostError('USAGE', `--package: ${path} is not named like roost-VERSION-linux-amd64.tar.gz`, {
    hint: BUILD_HINT,
  })
}

async function readTarball(path: string, platform: string): Promise<Tarball> {
  const bytes = await readFile(path).catch((cause: Error) => {
    throw new RoostError('FILE_UNREADABLE', `cannot read ${path}: ${cause.message}`, { cause, hint: BUILD_HINT })
  })
  return { platform, bytes, id: versionIdOf(createHash('sha256').update(bytes).digest('hex')) }
}

async function pack(home: string, platform: string): Promise<Tarball> {
  const scratch = await mkdtemp(join(tmpdir(), 'roost-deploy-'))
  try {
    const path = join(scratch, 'roost.tar.gz')
    const args = ['--format=gnu', '-I', 'gzip -1n', '-cf', path, '-C', dirname(home), basename(home)]
    const { failure, stderr } = await runProgram('tar', args, { timeoutMs: PACK_MS })
    if (failure)
      throw new RoostError('FILE_UNREADABLE', `cannot pack ${home}: ${stderr.trim() || `tar ${failure}`}`, {
        hint: BUILD_HINT,
      })
    return await readTarball(path, platform)
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
}
