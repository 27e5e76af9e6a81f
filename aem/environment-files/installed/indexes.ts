import { homedir } from 'node:os'
import { join } from 'node:path'
import { parse as parseToml } from 'smol-toml'
import { parsed, textsAt, valuesAt } from '../documents.ts'
import { localPathOf, requirementLines } from '../requirement-line.ts'
import { textOf } from './locate.ts'

/** A place from which the submitter's pip or uv installs packages. */
export interface PackageSource {
  readonly option: (typeof OPTIONS)[number]
  readonly url: string
}

const PLACEHOLDER = /\$\{(\w+)\}/g
const OPTIONS = ['index-url', 'extra-index-url', 'find-links'] as const
const VARIABLES = {
  'index-url': ['PIP_INDEX_URL', 'UV_INDEX_URL', 'UV_DEFAULT_INDEX'],
  'extra-index-url': ['PIP_EXTRA_INDEX_URL', 'UV_EXTRA_INDEX_URL', 'UV_INDEX'],
  'find-links': ['PIP_FIND_LINKS', 'UV_FIND_LINKS'],
} as const

/** Reads the user's, the environment's and its project's settings. Those in /etc are left to each node. */
export function packageSources(prefix: string, directory: string, env: NodeJS.ProcessEnv): PackageSource[] {
  const { HOME = homedir(), XDG_CONFIG_HOME = join(HOME, '.config'), PIP_CONFIG_FILE = '' } = env
  const pip = [`${HOME}/.pip/pip.conf`, `${XDG_CONFIG_HOME}/pip/pip.conf`, `${prefix}/pip.conf`, PIP_CONFIG_FILE]
    .map((file) => textOf(file).replaceAll(/^[ \t]*[#;].*/gm, ''))
    .join('\n')
  const project = readToml(join(prefix, '../pyproject.toml'))
  // Poetry keeps its environments outside the project by default.
  const poetry = textsAt([project, readToml(join(directory, 'pyproject.toml'))], 'tool.poetry.source.url')
  const uv = [
    readToml(`${XDG_CONFIG_HOME}/uv/uv.toml`),
    ...valuesAt(project, 'tool.uv'),
    readToml(join(prefix, '../uv.toml')),
  ]
  const requirements = requirementLines(textOf(join(directory, 'requirements.txt'))).map((line) =>
    line.replace(/^-i */, '--index-url ').replace(/^-f */, '--find-links '),
  )
  const indexes = Object.groupBy(valuesAt(uv, 'index'), (index) => {
    if (textsAt(index, 'format').includes('flat')) return 'find-links'
    return valuesAt(index, 'default').includes(true) ? 'index-url' : 'extra-index-url'
  })
  return OPTIONS.flatMap((option) => {
    const setting = new RegExp(`(?<=^${option.replaceAll('-', '[-_]')}[ \\t]*[=:]).*([\\r\\n]+[ \\t].*)*`, 'gim')
    const lists = [
      ...(pip.match(setting) ?? []),
      ...textsAt(uv, option, `pip.${option}`),
      ...textsAt(indexes[option], 'url'),
      ...(option === 'extra-index-url' ? poetry : []),
      ...VARIABLES[option].map((name) => (name === 'UV_FIND_LINKS' ? env[name]?.replaceAll(',', ' ') : env[name])),
      ...requirements.filter((line) => line.startsWith(`--${option}`)).map((line) => /[= ]+(\S+)/.exec(line)?.[1]),
    ]
    const urls = (lists.join(' ').match(/\S+/g) ?? []).map((url) => url.replaceAll(/^[\w.-]+=|^["']|["']$/g, ''))
    return [...new Set(option === 'index-url' ? urls.slice(-1) : urls)].map((url) => ({ option, url }))
  })
}

function readToml(file: string): unknown {
  return parsed(file, () => parseToml(textOf(file)))
}

/** Removes a URL's login, its query, and the parts of its path that look like a token. */
export function withoutCredentials(url: string): string {
  return url
    .replace(/(?<=:\/\/).*@/, '')
    .replace(/[?#].*/, '')
    .replaceAll(/(?<!\/)\/(t\/[^/]+|(?=[^/]*[\dA-Z])[\w=-]{16,})(?=\/|$)/g, '')
}

/** Reports whether a URL has credentials other than `${NAME}` placeholders. */
export function hasLiteralCredentials(url: string): boolean {
  const rest = url.replaceAll(/(?<=:\/\/)([^/:@]*:)?\$\{\w+\}:?@|\/t\/\$\{\w+\}(?=\/|$)|\?\w+=\$\{\w+\}$/g, '')
  return withoutCredentials(rest) !== rest
}

export function variablesIn(url: string): string[] {
  return Array.from(url.matchAll(PLACEHOLDER), ([, name]) => name!)
}

/**
 * Expands the variables in a local source. In a remote one, any variable could be a token, so only one that starts the
 * URL is expanded, unless it is a secret. A source with an unset variable counts as remote.
 */
export function expandSource(
  { option, url }: PackageSource,
  env: NodeJS.ProcessEnv,
  secrets: readonly string[],
): PackageSource & { readonly place: 'local' | 'remote' } {
  const full = url.replaceAll(PLACEHOLDER, (all, name: string) => env[name] || all)
  if (localPathOf(full) !== undefined) return { option, url: full, place: 'local' }
  const partial = url.replace(/^\$\{(\w+)\}/, (all, name: string) => (secrets.includes(name) ? all : env[name] || all))
  return { option, url: partial, place: 'remote' }
}
