import { existsSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import ignore, { type Ignore } from 'ignore'
import { diskPath } from '../index.ts'

/**
 * The ignore rules in force in one directory. Patterns from all files are rewritten relative to one top directory and
 * matched as one list, in which `.roostignore` comes last and therefore wins.
 */
export class IgnoreRules {
  /** The directory's path below the top directory: empty, or ending with a slash. */
  readonly #prefix: string
  /** Undefined if `.gitignore` does not apply. */
  readonly #git: readonly string[] | undefined
  readonly #roost: readonly string[]
  readonly #matcher: Ignore
  #roostMatcher: Ignore | undefined

  private constructor(prefix: string, git: readonly string[] | undefined, roost: readonly string[], matcher?: Ignore) {
    this.#prefix = prefix
    this.#git = git
    this.#roost = roost
    this.#matcher = matcher ?? matcherOf(git ?? [], roost)
  }

  /** Returns the rules for a directory that the user named, in which only `.roostignore` applies. */
  static forInput(): IgnoreRules {
    return new IgnoreRules('', undefined, [])
  }

  /**
   * Returns the rules that a folder inherits from its Git repository. If they exclude the folder itself, it is not part
   * of that project and inherits nothing.
   */
  static forProject(directory: string): IgnoreRules {
    const alone = new IgnoreRules('', [], ['.git'])
    let top = directory
    for (; !existsSync(join(top, '.git')); top = dirname(top)) if (basename(top) === '') return alone
    let rules = new IgnoreRules('', readPatterns(join(top, '.git/info/exclude'), ''), ['.git'])
    for (const name of relative(top, directory).split('/').filter(Boolean)) {
      rules = rules.withFilesIn(top)
      if (rules.ignores(name, true)) return alone
      rules = rules.below(name)
      top = join(top, name)
    }
    return rules
  }

  /** Adds the ignore files of this directory, whose path on disk is `directory`. */
  withFilesIn(directory: string): IgnoreRules {
    const git = this.#git ? readPatterns(`${directory}/.gitignore`, this.#prefix) : []
    const roost = readPatterns(`${directory}/.roostignore`, this.#prefix)
    if (git.length + roost.length === 0) return this
    return new IgnoreRules(this.#prefix, this.#git?.concat(git), this.#roost.concat(roost))
  }

  /** Returns the rules that a subdirectory inherits. */
  below(name: string): IgnoreRules {
    return new IgnoreRules(`${this.#prefix}${name}/`, this.#git, this.#roost, this.#matcher)
  }

  ignores(name: string, isDirectory: boolean): boolean {
    // Matching costs more than reading a file's attributes, so skip it unless there is an ignore file.
    if (!this.#git?.length && !this.#roost.some((pattern) => pattern !== '.git')) return this.#roost.includes(name)
    return this.#matcher.ignores(`${this.#prefix}${name}${isDirectory ? '/' : ''}`)
  }

  /** Returns whether an entry would be ignored even without Git's rules. */
  ignoresWithoutGit(name: string, isDirectory: boolean): boolean {
    this.#roostMatcher ??= matcherOf([], this.#roost)
    return this.#roostMatcher.ignores(`${this.#prefix}${name}${isDirectory ? '/' : ''}`)
  }
}

/** Returns whether a project folder's rules exclude an existing path below it. */
export function isIgnoredIn(folder: string, path: string): boolean {
  let [rules, current] = [IgnoreRules.forProject(folder), folder]
  for (const name of relative(folder, path).split('/').filter(Boolean)) {
    rules = rules.withFilesIn(current)
    current = join(current, name)
    if (rules.ignores(name, statSync(current, { throwIfNoEntry: false })?.isDirectory() ?? false)) return true
    rules = rules.below(name)
  }
  return false
}

/** Compiles the patterns. Unlike Git, `!data/a.csv` in `.roostignore` works even if `data/` is ignored. */
function matcherOf(git: readonly string[], roost: readonly string[]): Ignore {
  const matcher = ignore({ ignorecase: false, allowRelativePaths: true }).add(git)
  for (const pattern of roost) {
    const parents = /^!\/?((?:[^*?[\\/]+\/)+)[^/]/.exec(pattern)?.[1] ?? ''
    for (const { index } of parents.matchAll(/\//g)) {
      const parent = parents.slice(0, index + 1)
      if (matcher.ignores(parent)) matcher.add([`!/${parent}`, `/${parent}*`])
    }
    matcher.add([pattern])
  }
  return matcher
}

/** Reads an ignore file, if it exists, and makes its patterns relative to the top directory. */
function readPatterns(file: string, prefix: string): string[] {
  if (!existsSync(diskPath(file)) || !statSync(diskPath(file)).isFile()) return []
  const bytes = readFileSync(diskPath(file))
  const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8'
  const lines = new TextDecoder(encoding).decode(bytes).split(/\r\n?|\n/)
  const patterns = lines.filter((line) => !/^(#|!?\/?\s*$)/.test(line))
  if (prefix === '') return patterns
  const base = prefix.replaceAll(/[*[\]\\]/g, '\\$&')
  return patterns.map((line) => {
    const sign = line.startsWith('!') ? '!' : ''
    const pattern = line.slice(sign.length)
    const isAnchored = pattern.trimEnd().slice(0, -1).includes('/')
    return `${sign}/${base}${isAnchored ? pattern.replace(/^\//, '') : `**/${pattern}`}`
  })
}
