import { basename, resolve } from 'node:path'
import { runProgram } from '../../../../lib/common/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import type { Build } from '../../../upgrade/index.ts'

const READ_MS = 300_000
const NAME = /(?:-linux-(?<tar>amd64|arm64)[^/]*\.tar\.gz|_(?<deb>amd64|arm64)\.deb)$/
const BUILD_HINT = 'build the packages in a checkout with `npm run package -- --arch amd64|arm64`'
/** Each prints the file `$2` of the program in the package `$1`. */
const PRINT = {
  'tar.gz': 'tar -xzOf "$1" --wildcards --no-wildcards-match-slash "*/lib/roost/$2"',
  deb: 'dpkg-deb --fsys-tarfile "$1" | tar -xO "./usr/lib/roost/$2"',
}

export const OWN_PLATFORM = `${process.platform}-${process.arch === 'x64' ? 'amd64' : process.arch}`

export interface PackageFile {
  readonly file: string
  readonly platform: string
  readonly format: keyof typeof PRINT
  readonly build: Omit<Build, 'packages'>
}

/** Reads which build a package holds, without running any of it. */
export async function describePackage(path: string, signal: AbortSignal): Promise<PackageFile> {
  const { tar, deb } = NAME.exec(basename(path))?.groups ?? {}
  if (!tar && !deb)
    throw new RoostError(
      'USAGE',
      `${path} is not named like roost-VERSION-linux-amd64.tar.gz or roost_VERSION_amd64.deb`,
      {
        hint: BUILD_HINT,
      },
    )
  const file = resolve(path)
  const format = tar ? 'tar.gz' : 'deb'
  const print = (name: string) =>
    runProgram('sh', ['-c', PRINT[format], 'sh', file, name], { timeoutMs: READ_MS, signal })
  const [manifest, commit] = await Promise.all([print('package.json'), print('dist/commit')])
  signal.throwIfAborted()
  try {
    if (manifest.failure) throw new Error(manifest.stderr.trim().split('\n')[0] || `tar ${manifest.failure}`)
    const { version, protocolVersion = 1 } = JSON.parse(manifest.stdout) as Partial<Build>
    if (typeof version !== 'string') throw new Error('its package.json has no version')
    const build = { version, protocolVersion, ...(commit.stdout.trim() && { commit: commit.stdout.trim() }) }
    return { file, platform: `linux-${tar ?? deb}`, format, build }
  } catch (cause) {
    throw new RoostError('FILE_UNREADABLE', `${path} is not a package of roost: ${(cause as Error).message}`, {
      cause,
      hint: BUILD_HINT,
    })
  }
}

export function buildText({
  version,
  commit,
}: {
  readonly version: string
  readonly commit?: string | undefined
}): string {
  return commit ? `${version} (commit ${commit})` : version
}
