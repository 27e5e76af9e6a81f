import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { OWN_PLATFORM } from '../../../node/cli/commands/upgrade/packages.ts'
import { PROTOCOL_VERSION } from '../../../overlay/index.ts'
import { ROOT } from '../../../scripts/docs/pages.ts'

export interface Variant {
  readonly version: string
  readonly hasNextProtocol?: boolean
  /** The body of a further migration, which has `dataDir` and `fs`. */
  readonly migration?: string
  /** Makes a plugin fail to start, or hang once if the home has a file `hang`. */
  readonly hasBrokenPlugin?: boolean
}

/** Packs the bundle as another release, in the layout of `npm run package`. It shares the checkout's node_modules. */
export function packVariant(directory: string, variant: Variant): string {
  const { version, hasNextProtocol, migration, hasBrokenPlugin } = variant
  const name = `roost-${version}-${OWN_PLATFORM}`
  const home = join(directory, name, 'lib/roost')
  for (const path of ['roost', ...readFileSync(join(ROOT, 'dist/.stamps/bundle'), 'utf8').split('\n').slice(2)])
    cpSync(join(ROOT, path), join(home, path))
  symlinkSync(join(ROOT, 'node_modules'), join(home, 'node_modules'))
  mkdirSync(join(directory, name, 'bin'))
  symlinkSync('../lib/roost/roost', join(directory, name, 'bin/roost'))
  const protocolVersion = PROTOCOL_VERSION + (hasNextProtocol ? 1 : 0)
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  writeFileSync(join(home, 'package.json'), JSON.stringify({ ...manifest, version, protocolVersion }))

  const chunks = readdirSync(join(home, 'dist')).filter((file) => file.endsWith('.js'))
  const patch = (mark: string, pattern: RegExp, replacement: string): void => {
    const changed = chunks.filter((file) => {
      const text = readFileSync(join(home, 'dist', file), 'utf8')
      const next = text.includes(mark) ? text.replace(pattern, replacement) : text
      if (next !== text) writeFileSync(join(home, 'dist', file), next)
      return next !== text
    })
    if (changed.length === 0) throw new Error(`the bundle no longer has ${pattern}`)
  }
  // The bundler inlines the protocol version.
  const uses = new RegExp(`(/roost/admission/|/roost/join/|void 0 && version !== )${PROTOCOL_VERSION}\\b`, 'g')
  if (hasNextProtocol) patch('const ADMISSION_PROTOCOL', uses, `$1${protocolVersion}`)
  const step = `(dataDir, fs = process.getBuiltinModule('fs')) => { ${migration} }`
  if (migration !== undefined) patch('const MIGRATIONS', /(const MIGRATIONS = \[[^\]]*)/, `$1, ${step}`)
  const failure = `
    const fs = process.getBuiltinModule('fs')
    if (fs.existsSync(process.env.HOME + '/hang')) await new Promise(() => fs.rmSync(process.env.HOME + '/hang'))
    throw new Error('planted');`
  if (hasBrokenPlugin) patch('function startFleet', /(function startFleet\(host\) \{)/, `$1 ${failure}`)
  execFileSync('tar', ['-I', 'gzip -1', '-cf', `${name}.tar.gz`, name], { cwd: directory })
  return join(directory, `${name}.tar.gz`)
}
