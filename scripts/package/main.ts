// Builds a self-contained tarball and a Debian package, by default for this machine's architecture. Without --tarball, the
// directory also gets the npm package roost-discovery.
// Usage: npm run package -- [--out DIRECTORY] [--arch amd64|arm64] [--fast] [--tarball]
// --fast compresses less, and --tarball leaves out the Debian package.
import { execFileSync, spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { DISCOVERY_PACKAGE } from '../build/discovery-package.ts'
import { buildDebianPackage } from './debian.ts'
import { buildTree } from './tree.ts'

/** Node.js's names for Debian's architectures. */
const ARCHITECTURES: Readonly<Record<string, string>> = { amd64: 'x64', arm64: 'arm64' }

const { values } = parseArgs({
  options: {
    out: { type: 'string' },
    arch: { type: 'string' },
    fast: { type: 'boolean' },
    tarball: { type: 'boolean' },
  },
})
const architecture = values.arch ?? (process.arch === 'x64' ? 'amd64' : process.arch)
const arch = ARCHITECTURES[architecture]
if (!arch || process.platform !== 'linux') {
  console.error('packages can be built only on Linux, for amd64 or arm64')
  process.exit(1)
}

process.umask(0o022)
const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }
const committed = spawnSync('git', ['log', '-1', '--format=%ct'], { encoding: 'utf8' }).stdout
const date = new Date(Number(process.env['SOURCE_DATE_EPOCH'] || committed) * 1_000 || Date.now())
const level = values.fast ? 1 : 6
const out = resolve(values.out ?? 'dist/packages')
const name = `roost-${version}-linux-${architecture}`
const work = mkdtempSync(join(tmpdir(), 'roost-package-'))
try {
  mkdirSync(out, { recursive: true })
  await buildTree(join(work, name), version, date, arch)
  const tarball = join(out, `${name}.tar.gz`)
  const metadata = ['--sort=name', '--owner=root:0', '--group=root:0', `--mtime=${date.toISOString()}`]
  execFileSync('tar', [...metadata, '-I', `gzip -${level}`, '-cf', tarball, '-C', work, name])
  console.log(tarball)
  if (!values.tarball) {
    const library = join(out, basename(DISCOVERY_PACKAGE))
    if (library !== resolve(DISCOVERY_PACKAGE)) copyFileSync(DISCOVERY_PACKAGE, library)
    console.log(library)
  }
  if (!values.tarball && spawnSync('dpkg-deb', ['--version']).error) {
    console.error('cannot build the Debian package, because dpkg-deb is missing; install dpkg')
    process.exitCode = 1
  } else if (!values.tarball) {
    const file = join(out, `roost_${version}_${architecture}.deb`)
    buildDebianPackage(join(work, name), { file, version, architecture, date, level })
    console.log(file)
  }
} finally {
  rmSync(work, { recursive: true, force: true })
}
