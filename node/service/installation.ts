import { existsSync, globSync, lstatSync, readlinkSync, realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'

/** How a copy of roost was installed. `home` holds its `roost` script. */
export type Installation = { readonly home: string } & (
  | { readonly kind: 'deploy'; readonly versions: string }
  | { readonly kind: 'tarball'; readonly prefix: string }
  | { readonly kind: 'debian' | 'npm' | 'checkout' }
)

/** What a tarball unpacks beside the program, and what a rollout's upgrade leaves there. */
const TARBALL_FILES = [
  'share/doc/roost',
  'share/man/man1/roost.1.gz',
  'share/man/man1/roost-*.1.gz',
  'share/bash-completion/completions/roost',
  'share/zsh/site-functions/_roost',
  'share/fish/vendor_completions.d/roost.fish',
  'lib/roost.new',
  'lib/roost.previous',
]

/** Describes the installation that an entry script belongs to. */
export function findInstallation(entry: string): Installation {
  const directory = dirname(realpathSync(entry))
  const home = basename(directory) === 'dist' ? dirname(directory) : directory
  if (existsSync(join(home, 'roost.ts'))) return { kind: 'checkout', home }
  const versions = /^(.*\/lib\/roost-versions)\/[0-9a-f]+(\/lib\/roost)?$/.exec(home)?.[1]
  if (versions !== undefined) return { kind: 'deploy', home, versions }
  if (home === '/usr/lib/roost' && existsSync('/var/lib/dpkg/info/roost.list')) return { kind: 'debian', home }
  return home.endsWith('/lib/roost') ? { kind: 'tarball', home, prefix: dirname(dirname(home)) } : { kind: 'npm', home }
}

/** Lists the files and directories of an installation, unless a package manager or Git is in charge of them. */
export function filesOf(installation: Installation): string[] {
  if (installation.kind !== 'tarball') return programFilesOf(installation)
  const { prefix } = installation
  const found = TARBALL_FILES.flatMap((pattern) => globSync(pattern, { cwd: prefix }))
  return [...found.map((path) => join(prefix, path)), ...programFilesOf(installation)]
}

/** Lists the part of `filesOf` that the `roost` command needs to run. */
export function programFilesOf(installation: Installation): string[] {
  if (installation.kind !== 'deploy' && installation.kind !== 'tarball') return []
  const directory = installation.kind === 'deploy' ? installation.versions : installation.home
  return [directory, ...commandLinkTo(directory)]
}

/** Returns `bin/roost` if it leads into a directory in `lib` beside it, and not to another installation. */
function commandLinkTo(directory: string): string[] {
  const link = join(directory, '../../bin/roost')
  if (!lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink()) return []
  const target = existsSync(link) ? realpathSync(link) : resolve(dirname(link), readlinkSync(link))
  return target.startsWith(`${directory}/`) ? [link] : []
}
