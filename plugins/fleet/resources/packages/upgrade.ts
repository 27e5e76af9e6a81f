import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { attempt, canReplace, run, script } from '../programs.ts'
import { scratchOf, shortHash, sourceOf } from '../sources.ts'
import { failure, type Change, type Context, type Source } from '../types.ts'
import { requireSameProtocol } from './protocol-check.ts'
import { isSystemPackage, planSystemPackages } from './system.ts'
import { unpack } from './unpack.ts'

const PACKAGE_HOME = '/usr/lib/roost'
/** Holds the hash of the tarball that an installation came from. */
const MARKER = 'tarball.sha256'

const SWITCH = `
new=$1 home=$2
umask 022
rm -rf "$home.new" "$home.previous"
cp -R "$new/lib/roost" "$home.new"
[ ! -d "$new/share" ] || cp -R "$new/share" "\${home%/lib/roost}/"
sync --file-system "$home.new"
trap '' TERM
mv -T "$home" "$home.previous"
mv -T "$home.new" "$home" || { mv -T "$home.previous" "$home"; exit 1; }
sync "\${home%/*}"`

/** Plans to install the package `roost` in the way in which the running daemon was installed. */
export async function planUpgrade(context: Context): Promise<Change[]> {
  const entry = context.profile.packages?.['roost']
  if (!entry) return []
  const { home } = context.management
  if (!home.endsWith('/lib/roost'))
    throw failure(`cannot upgrade roost in ${home}, which is a checkout or an npm package; install its tarball there`)
  if (isSystemPackage(entry) !== (home === PACKAGE_HOME))
    throw failure(
      `roost in ${home} can be upgraded only from a ${home === PACKAGE_HOME ? 'Debian package' : 'tarball'}`,
    )
  const source = sourceOf(entry)
  if (!source || isSystemPackage(entry)) return planSystemPackages(context, [['roost', entry]])
  const installed = await readFile(join(home, MARKER), 'utf8').catch(() => '')
  if (installed === source.sha256) return []
  const actual = installed ? shortHash(installed) : 'another build'
  return [
    {
      drift: [{ kind: 'upgrade', name: 'roost', expected: shortHash(source.sha256), actual }],
      apply: () => installTarball(context, source, entry.version),
    },
  ]
}

async function installTarball(context: Context, source: Source, version: string | undefined): Promise<void> {
  const { home } = context.management
  const root = await unpack(context, source, join(scratchOf(context), 'roost'), 'lib')
  const program = join(root, 'lib/roost/roost')
  if (!existsSync(program)) throw failure('the archive for roost is not a tarball from `npm run package`')
  const actual = (await run(context, [program, '--version'], { label: 'the new roost' })).trim()
  if (version !== undefined && actual !== version)
    throw failure(`the file for roost ${version} contains roost ${actual}`)
  if (!(await attempt(context, [program, 'fleet', 'verify', '--help'])).stdout.includes('fleet verify'))
    throw failure(`roost ${actual} has no working fleet plugin, so this machine could not be managed afterwards`)
  requireSameProtocol(await readFile(join(root, 'lib/roost/package.json'), 'utf8'))
  await writeFile(join(root, 'lib/roost', MARKER), source.sha256)
  await run(context, script(SWITCH, root, home), { label: `replacing ${home}`, asRoot: !canReplace(home) })
}
