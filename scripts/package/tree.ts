import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { devNull } from 'node:os'
import { basename, dirname, join, relative } from 'node:path'
import { gzipSync } from 'node:zlib'
import { COMMIT_FILE } from '../build/commit.ts'
import { packageDirectories } from '../build/vendor.ts'
import { manPages } from './man-pages.ts'

const COMPLETIONS = {
  bash: 'bash-completion/completions/roost',
  zsh: 'zsh/site-functions/_roost',
  fish: 'fish/vendor_completions.d/roost.fish',
}

/** The parts of packages that are not needed at run time, or are for other platforms. */
const UNUSED = new RegExp(
  [
    String.raw`/(test|\.[^/]+)$|\.(d\.ts|map|musl\.node)$`,
    String.raw`/(CHANGELOG|UPGRADING)\.md$`,
    'cedar-wasm/(esm|web)$',
    'classic-level/deps$',
    String.raw`/koffi/(doc|lib|vendor|cnoke\.cjs|src/koffi/src/abi)$|/koffi/.*\.(cc|hh|inc)$`,
    'node-gyp-build/(bin|build-test|optional).js$',
  ].join('|'),
)

/** Installs the bundle in dist/ into a prefix, which can be moved anywhere: bin/, lib/roost/ and share/. */
export async function buildTree(prefix: string, version: string, date: Date, arch: string): Promise<void> {
  const home = join(prefix, 'lib/roost')
  const docs = join(prefix, 'share/doc/roost')
  const node = findBinaries(`node-linux-${arch}`, dirname(prefix))
  const koffi = `@koromix/koffi-linux-${arch}`
  // dist/ also holds the chunks of earlier builds. The stamps list the current files.
  const built = ['bundle', 'web', 'wheel'].flatMap((name) =>
    readFileSync(`dist/.stamps/${name}`, 'utf8').split('\n').slice(2),
  )
  const libraries = packageDirectories().filter((path) => !path.includes('/koffi-linux-'))
  for (const path of ['roost', 'package.json', 'LICENSE', 'examples', COMMIT_FILE, ...built, ...libraries])
    cpSync(path, join(home, path), { recursive: true, filter: (source) => !isUnused(source, arch) })
  cpSync(findBinaries(koffi, dirname(prefix)), join(home, 'node_modules', koffi), {
    recursive: true,
    filter: (source) => !basename(source).startsWith('musl_'),
  })
  for (const language of ['cpp', 'java'])
    cpSync(`clients/${language}`, join(home, 'sdk', language), { recursive: true })
  cpSync(`${node}/bin/node`, join(home, 'node_modules/.bin/node'))
  writeFileSync(join(home, 'THIRD-PARTY-LICENSES'), nativeLicences(node))
  for (const path of ['README.md', 'CHANGELOG.md', 'SECURITY.md', 'docs'])
    cpSync(path, join(docs, path), { recursive: true })
  link(join(docs, 'examples'), join(home, 'examples'))
  link(join(prefix, 'bin/roost'), join(home, 'roost'))

  for (const [shell, path] of Object.entries(COMPLETIONS))
    write(
      join(prefix, 'share', path),
      execFileSync(process.execPath, ['dist/roost.js', '--config', devNull, 'completion', shell]),
    )
  for (const [name, page] of await manPages(version, date))
    write(join(prefix, `share/man/man1/${name}.1.gz`), gzipSync(page, { level: 9 }))
  execFileSync('chmod', ['-R', 'u+w,go-w,a+rX', prefix])
}

/** Returns the directory of a package of binaries. npm installs only this machine's, so others are downloaded. */
function findBinaries(name: string, scratch: string): string {
  const installed = `node_modules/${name}`
  if (existsSync(installed)) return installed
  const lock = JSON.parse(readFileSync('package-lock.json', 'utf8')) as {
    packages: Record<string, { version: string; integrity: string }>
  }
  const { version, integrity } = lock.packages[installed] ?? {}
  const cwd = mkdtempSync(join(scratch, 'binaries-'))
  const file = execFileSync('npm', ['pack', '--silent', `${name}@${version}`], { cwd, encoding: 'utf8' }).trim()
  const hash = createHash('sha512')
    .update(readFileSync(join(cwd, file)))
    .digest('base64')
  if (integrity !== `sha512-${hash}`) throw new Error(`${file} does not match package-lock.json`)
  execFileSync('tar', ['-xf', file], { cwd })
  return join(cwd, 'package')
}

export function write(path: string, content: string | Uint8Array, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content, { mode })
}

function link(path: string, target: string): void {
  mkdirSync(dirname(path), { recursive: true })
  symlinkSync(relative(dirname(path), target), path)
}

function isUnused(source: string, arch: string): boolean {
  const path = relative('.', source)
  return (
    path.startsWith('node_modules/') && (UNUSED.test(path) || new RegExp(`/prebuilds/(?!linux-${arch})`).test(path))
  )
}

/** Collects the licences of Node.js, LevelDB and Snappy, which are shipped only as binaries. */
function nativeLicences(node: string): string {
  const sources = 'node_modules/classic-level/deps'
  const files = readdirSync(sources, { recursive: true, encoding: 'utf8' }).filter((path) =>
    /(LICENSE|COPYING)$/.test(path),
  )
  return [`${node}/LICENSE`, ...files.toSorted().map((path) => join(sources, path))]
    .map((path) => `${path.replace(node, 'node')}\n\n${readFileSync(path, 'utf8')}`)
    .join('\n\n')
}
