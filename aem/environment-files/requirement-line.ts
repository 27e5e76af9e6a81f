import { unescape } from 'node:querystring'

/** A local path in a line of a requirements file. */
export interface LocalReference {
  readonly kind: 'include' | 'links' | 'package'
  readonly path: string
  /** Returns the line with another relative path, in a form that both uv and pip read. */
  withPath(path: string): string
}

/** A package that an environment asks for. */
export interface Requirement {
  /** In lower case, with hyphens. */
  readonly name: string
  readonly extras: string
  /** The version specifier without spaces, such as `>=2.1,<3`. It may be empty. */
  readonly versions: string
}

/** The names of wheels and source archives. */
export const DISTRIBUTION = /\.(whl|zip|tgz|tar(\.(gz|bz2|xz|zst))?)$/i

const OPTION = /^(?:(--(?:requirement|constraint|find-links|editable))[=\s]|(-[rcfe])=?)\s*(.+)$/
const PACKAGE = /^(?:[\w.-]+\s*(?:(\[[^\]]*\])\s*)?@\s*)?(.+?)(\[[^[\]]*\])?((?<!\s)(?:\s*;|\s+--).*)?$/

const NAMED =
  /^(?:[^\s:]+::)?([a-z\d][\w.-]*)\s*(?:\[([^\]]*)\])?\s*\(?([<>=!~\d][^;()]*?)?\)?\s*(?:;(.*?))?(?:\s--.*)?$/i
const OTHER_SYSTEM = /(sys_platform|platform_system)\s*(==\s*["'](darwin|win32|windows)|!=\s*["']linux)/i
const WHEEL = /(?<![\w.])([\w.]+)-(\d[^-/]*)-[^/]*\.whl/
/** How much of a requirement is examined. Only its hashes are longer, and the patterns take quadratic time. */
const REQUIREMENT_CHARS_MAX = 2_048

/** Parses a requirement of pip or conda. Returns undefined for an option or a source tree, or if it is not for Linux. */
export function requirementIn(written: string): Requirement | undefined {
  const line = written.replaceAll(/\s+/g, ' ').slice(0, REQUIREMENT_CHARS_MAX)
  const wheel = WHEEL.exec(unescape(line))
  const text = wheel ? `${wheel[1]}==${wheel[2]}${/;.*/.exec(line)?.[0] ?? ''}` : line
  const [, name, extras = '', versions = '', marker = ''] = NAMED.exec(text) ?? []
  if (name === undefined || !holdsOnLinux(marker)) return undefined
  // conda also writes a version after a space.
  const specifier = versions.replaceAll(/\s/g, '').replace(/^(?=\d)/, '=')
  return { name: name.toLowerCase().replaceAll(/[-_.]+/g, '-'), extras, versions: specifier }
}

/** Returns false for an environment marker that plainly selects other systems. */
export function holdsOnLinux(marker: string): boolean {
  return marker.split(/\bor\b/).some((alternative) => !OTHER_SYSTEM.test(alternative))
}

/** Splits a requirements file into logical lines without comments. Continuations leave empty lines, to keep numbers. */
export function requirementLines(text: string): string[] {
  const lines: string[] = []
  let open: number | undefined
  for (const physical of text.split('\n')) {
    const line = physical.replace(/(^|\s)#.*/, '').trimEnd()
    open ??= lines.length
    lines.push('')
    lines[open] += line.replace(/\\$/, '')
    if (!line.endsWith('\\')) open = undefined
  }
  return lines.map((line) => line.trim())
}

/** Returns the file or directory that a logical line names, if any. */
export function localReferenceOf(line: string): LocalReference | undefined {
  const [, long, short, value = line] = OPTION.exec(line) ?? []
  const flag = short ?? long?.slice(1, 3)
  if (flag !== undefined && flag !== '-e') {
    const path = localPathOf(value)
    if (path === undefined) return undefined
    return { kind: flag === '-f' ? 'links' : 'include', path, withPath: (other) => `${flag} ${other}` }
  }
  const [, named = '', target = '', extras = named, rest = ''] = PACKAGE.exec(value) ?? []
  const isPath = flag === '-e' || /^\.|^file:|\//.test(target) || DISTRIBUTION.test(target)
  const path = isPath && !target.startsWith('-') ? localPathOf(target) : undefined
  if (path === undefined) return undefined
  const after = extras + rest.replace(/^\s*;\s*/, ' ; ')
  return { kind: 'package', path, withPath: (other) => `${flag ? '-e ' : ''}${other}${after}` }
}

/** Converts a path or `file:` URL to a path. Returns undefined for other URLs, and for text with variables. */
export function localPathOf(text: string): string | undefined {
  const bare = text.replace(/^(["'])(.*)\1$/, '$2').replace(/^(file:\/*)?\$\{PROJECT_ROOT\}/, '.')
  if (bare.includes('${')) return undefined
  if (bare.startsWith('file:')) return unescape(bare.replace(/^file:(\/\/(localhost)?)?/, '').replace(/#.*/, ''))
  return /^[a-z][\w+.-]+:/i.test(bare) ? undefined : bare
}
