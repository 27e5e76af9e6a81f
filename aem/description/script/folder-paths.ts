import { posix } from 'node:path'
import type { Template } from '../shell.ts'
import type { Invocation } from '../invocation.ts'

/** The job's copy of the submit directory, or that directory itself on a shared file system. */
const FOLDER = { variable: 'ROOST_FOLDER' } as const

/** A path begins after a separator, an option letter such as `-I`, a shell default `:-` or `file://`. */
const PATH_START = String.raw`(?<=^|[\s"'\x60=:,;|&<>([{@!]|[\s"'=]-[A-Za-z]|^-[A-Za-z]|:-|file://)`
/** In `user@host:/path` and in the arguments of a remote copy, a path after a colon is on another machine. */
const NOT_REMOTE = String.raw`(?<!@[\w.-]{1,99}:|\b(?:scp|rsync) .{0,200}\w:)`
/** A path that continues with `/..` leads out of the directory, so it is left alone. */
const PATH_END = String.raw`(?!/\.\.(?![\w.-]))(?=$|[/\s"'\x60:,;|&<>)\]}])`

/**
 * Defines a shell function that maps the directory in a variable. Its arguments are the variable's name, and then each
 * occurrence of the directory in its value, after `+` to replace it or `-` to keep it.
 */
export const MAP_VARIABLE = `roost_map() { roost_name=$1 roost_head=; eval "roost_tail=\\$$1"; shift
for roost_path; do case $roost_tail in *"\${roost_path#?}"*) ;; *) break ;; esac
roost_head=$roost_head\${roost_tail%%"\${roost_path#?}"*} roost_tail=\${roost_tail#*"\${roost_path#?}"}
case $roost_path in +*) roost_head=$roost_head$ROOST_FOLDER ;; *) roost_head=$roost_head\${roost_path#?} ;; esac
done; export "$roost_name=$roost_head$roost_tail"; }`

/** Translates paths under the directory that is sent with a job into paths under the job's copy. */
export class FolderPaths {
  readonly #invocation: Invocation
  readonly #directory: string | undefined
  /** The directory's real path, and the path by which the shell reached it. */
  readonly #names: readonly string[]

  constructor(invocation: Invocation, directory = invocation.directory) {
    this.#invocation = invocation
    this.#directory = directory
    const alias = directory === invocation.directory ? invocation.env?.['PWD'] : undefined
    this.#names = [directory, alias].flatMap((name) => (name?.startsWith('/') && name !== '/' ? [name] : []))
  }

  /** Returns a path relative to the directory, or undefined if it is outside. */
  inside(path: string): string | undefined {
    const normal = posix.normalize(path).replace(/(?<=.)\/$/, '')
    if (!/^(\/|\.\.(\/|$))/.test(normal)) return normal
    const absolute = this.absolute(normal)
    const name = this.#names.find((one) => `${absolute}/`.startsWith(`${one}/`))
    return name && (absolute.slice(name.length + 1) || '.')
  }

  absolute(path: string): string {
    return posix.resolve(this.#directory ?? '/', path)
  }

  /** Replaces each mention of the directory in an argument or a variable's value. */
  map(text: string): Template {
    return splitAtNames(text, this.#names)
      .map((piece, index) => (index % 2 ? FOLDER : piece))
      .filter((part) => part !== '')
  }

  /** Returns the arguments with which `MAP_VARIABLE` maps a value as `map` does. They reveal nothing else of it. */
  occurrencesIn(value: string): string[] {
    const pieces = splitAtNames(value, this.#names)
    return pieces.flatMap((name, index) => {
      if (index % 2 === 0) return []
      const keptCount = pieces[index - 1]!.split(name).length - 1
      return [...Array.from({ length: keptCount }, () => `-${name}`), `+${name}`]
    })
  }

  /** Splits a script so that its odd pieces name the directory, perhaps with `~`, `$HOME` or `$USER`. */
  splitScript(text: string): string[] {
    const { env, user } = this.#invocation
    const home = env?.['HOME']
    const spellings = this.#names.flatMap((name) => [
      name,
      ...(home && `${name}/`.startsWith(`${home}/`)
        ? ['$HOME', '${HOME}', ...(name === home ? [] : ['~', '"$HOME"'])].map(
            (start) => start + name.slice(home.length),
          )
        : []),
      ...(user ? ['$USER', '${USER}'].map((variable) => name.replace(`/${user}/`, () => `/${variable}/`)) : []),
    ])
    return splitAtNames(text, [...spellings, ...spellings.map((name) => name.replaceAll(/[ ()'&]/g, '\\$&'))])
  }

  /** Splits a part of a script so that its odd pieces are the absolute path of the submitter's cache directory. */
  splitAtCache(text: string): string[] {
    const { XDG_CACHE_HOME: chosen, HOME: home } = this.#invocation.env ?? {}
    const cache = chosen || `${home}/.cache`
    return /^\/./.test(cache) ? splitAtNames(text, [posix.resolve(cache)]) : [text]
  }
}

export function isLiteral(template: Template): boolean {
  return template.every((part) => typeof part === 'string')
}

function splitAtNames(text: string, names: readonly string[]): string[] {
  const present = [...new Set(names)].filter((name) => text.includes(name))
  if (present.length === 0) return [text]
  const alternatives = present
    .toSorted((one, other) => other.length - one.length)
    .map((name) => name.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&'))
    .join('|')
  return text.split(new RegExp(`${PATH_START}${NOT_REMOTE}(${alternatives})${PATH_END}`))
}
