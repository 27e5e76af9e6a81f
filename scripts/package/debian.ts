import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { SHARED_FILES } from '../../node/service/index.ts'
import { write } from './tree.ts'

interface DebianOptions {
  readonly file: string
  readonly version: string
  readonly architecture: string
  readonly date: Date
  readonly level: number
}

/** Builds a package that installs a prefix as /usr. The prefix is consumed. */
export function buildDebianPackage(prefix: string, { file, version, architecture, date, level }: DebianOptions): void {
  const root = `${prefix}.deb`
  const shell = (command: string): string => execFileSync('sh', ['-ec', command], { cwd: root, encoding: 'utf8' })
  mkdirSync(root)
  renameSync(prefix, join(root, 'usr'))
  renameSync(join(root, 'usr/share/zsh/site-functions'), join(root, 'usr/share/zsh/vendor-completions'))
  const values: Readonly<Record<string, string>> = {
    // The time of the commit orders the builds of one version.
    VERSION: `${version}+${date.toISOString().replaceAll(/\D/g, '').slice(0, 14)}`,
    ARCHITECTURE: architecture,
    MAINTAINER: `${process.env['DEBFULLNAME'] || 'roost maintainers'} <${process.env['DEBEMAIL'] || 'roost@example.org'}>`,
    DATE: date.toUTCString().replace('GMT', '+0000'),
    SIZE: shell('du -sk --apparent-size usr | cut -f1').trim(),
    SERVICES: source('services.sh').trim(),
  }
  const filled = (name: string): string => source(name).replaceAll(/@([A-Z]+)@/g, (_, key: string) => values[key]!)
  write(join(root, 'usr/share/doc/roost/copyright'), source('copyright'))
  write(join(root, 'usr/share/doc/roost/changelog.gz'), gzipSync(filled('changelog'), { level: 9 }))
  write(join(root, 'usr/share/lintian/overrides/roost'), source('lintian-overrides'))
  for (const { source: path, packaged, mode } of Object.values(SHARED_FILES))
    write(join(root, packaged), readFileSync(join(root, 'usr/lib/roost', path)), Number.parseInt(mode, 8))
  write(join(root, 'DEBIAN/conffiles'), `${SHARED_FILES.needrestart.packaged}\n`)
  write(join(root, 'DEBIAN/control'), filled('control'))
  for (const script of ['postinst', 'prerm', 'postrm']) write(join(root, 'DEBIAN', script), filled(script), 0o755)
  shell('find usr -type f -exec md5sum {} + | sort -k2 >DEBIAN/md5sums')
  execFileSync('dpkg-deb', ['--root-owner-group', '-Zgzip', `-z${level}`, '--build', root, file], {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(Math.floor(date.getTime() / 1_000)) },
  })
}

function source(name: string): string {
  return readFileSync(join(import.meta.dirname, 'debian', name), 'utf8')
}
