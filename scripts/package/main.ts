// Builds a self-contained tarball and a Debian package for this machine's architecture.
// Usage: npm run package -- [--out DIRECTORY] [--fast]
// --fast compresses less.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { buildDebianPackage } from './debian.ts'
import { buildTree } from './tree.ts'

const ARCHITECTURES: Readonly<Record<string, string>> = { 'linux x64': 'amd64', 'linux arm64': 'arm64' }

const { values } = parseArgs({ options: { out: { type: 'string' }, fast: { type: 'boolean' } } })
const architecture = ARCHITECTURES[`${process.platform} ${process.arch}`]
if (!architecture) {
  console.error('packages can be built only on Linux, on x86-64 or arm64')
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
  await buildTree(join(work, name), version, date)
  const tarball = join(out, `${name}.tar.gz`)
  const metadata = ['--sort=name', '--owner=root:0', '--group=root:0', `--mtime=${date.toISOString()}`]
  execFileSync('tar', [...metadata, '-I', `gzip -${level}`, '-cf', tarball, '-C', work, name])
  console.log(tarball)
  if (spawnSync('dpkg-deb', ['--version']).error) {
    console.error('cannot build the Debian package, because dpkg-deb is missing; install dpkg')
    process.exitCode = 1
  } else {
    const file = join(out, `roost_${version}_${architecture}.deb`)
    buildDebianPackage(join(work, name), { file, version, architecture, date, level })
    console.log(file)
  }
} finally {
  rmSync(work, { recursive: true, force: true })
}
