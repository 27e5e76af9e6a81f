import { join } from 'node:path'
import { stringify } from 'yaml'
import { parsed, textsAt } from '../documents.ts'
import { withoutCredentials } from './indexes.ts'
import { namesIn, textOf } from './locate.ts'

/** A record in conda-meta. */
export interface CondaPackage {
  readonly name: string
  readonly version: string
  readonly build: string
  readonly channel?: string
  readonly url?: string
  readonly subdir?: string
  readonly depends?: readonly string[]
  readonly files?: readonly string[]
}

export function readCondaPackages(prefix: string): CondaPackage[] {
  const files = namesIn(join(prefix, 'conda-meta')).map((name) => join(prefix, 'conda-meta', name))
  return files.filter((file) => file.endsWith('.json')).map((file) => parsed(file, () => parseRecord(textOf(file))))
}

function parseRecord(text: string): CondaPackage {
  const record: unknown = JSON.parse(text)
  const [name, version, build, channel = '', url = '', subdir = ''] = [
    'name',
    'version',
    'build',
    'channel',
    'url',
    'subdir',
  ].map((field) => textsAt(record, field)[0])
  if (name === undefined || version === undefined || build === undefined)
    throw new Error('a package needs a `name`, a `version` and a `build`')
  return {
    name,
    version,
    build,
    channel,
    url,
    subdir,
    depends: textsAt(record, 'depends'),
    files: textsAt(record, 'files'),
  }
}

/** Returns an environment.yml with the exact builds, and adds to `notes` what it cannot keep. */
export function condaFileOf(packages: readonly CondaPackage[], pip: readonly string[], notes: string[]): string {
  const channels = [...new Set(packages.flatMap((one) => channelOf(one) || []))].map((channel) => {
    if (!/^https?:/.test(channel)) return channel
    const bare = withoutCredentials(channel)
    if (bare !== channel) notes.push(`the login for channel ${bare} is not sent; nodes need their own access to it`)
    return bare
  })
  let pins = packages.map(({ name, version, build }) => `${name}==${version}=${build}`)
  if (packages.some(({ subdir = '' }) => /^(osx|win)-/.test(subdir))) {
    const needed = new Set(packages.flatMap(({ depends = [] }) => depends.map((spec) => spec.split(' ')[0])))
    const chosen = packages.filter(({ name }) => name === 'python' || !needed.has(name))
    pins = chosen.map(({ name, version }) => `${name}==${version}`)
    notes.push('the environment is not for Linux, so nodes choose the versions of its indirect dependencies')
  }
  const dependencies = [...pins, ...(pip.length > 0 ? [{ pip }] : [])]
  return stringify({ channels: [...channels, 'nodefaults'], dependencies }, { lineWidth: 0 })
}

/** Returns a package's channel. A name is better than a URL, because a node may have a mirror for it. */
function channelOf({ channel = '', url = '' }: CondaPackage): string {
  const base = url.replace(/(\/[^/]*){2}$/, '')
  return base === '' || (channel === 'conda-forge' && base.endsWith('/conda-forge')) ? channel : base
}

/** Returns the names of the variables that `conda env config vars set` has stored. */
export function condaVariablesOf(prefix: string): string[] {
  const file = join(prefix, 'conda-meta/state')
  return parsed(file, () => Object.keys(JSON.parse(textOf(file) || '{}').env_vars ?? {}))
}

/** Returns the paths of the activation scripts that no package has installed. */
export function activationScriptsOf(prefix: string, packages: readonly CondaPackage[]): string[] {
  const owned = new Set(packages.flatMap(({ files = [] }) => files.filter((file) => file.startsWith('etc/conda/'))))
  return ['etc/conda/activate.d', 'etc/conda/env_vars.d']
    .flatMap((directory) => namesIn(join(prefix, directory)).map((name) => `${directory}/${name}`))
    .filter((file) => !owned.has(file))
    .map((file) => join(prefix, file))
}
