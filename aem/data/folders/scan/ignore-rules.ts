import { existsSync, readFileSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import ignore, { type Ignore } from 'ignore'
import { decodeText, encodingOf } from '../../../../lib/terminal/index.ts'
import { decodePath, diskPath } from '../index.ts'
import { Repository, repositoryOf } from './repository.ts'

/** Git's view of a directory. */
interface GitRules {
  readonly patterns: readonly string[]
  readonly ignoresCase: boolean
  readonly repository: Repository
  /** The path of the repository's work tree below the top directory: empty, or ending with a slash. */
  readonly prefix: string
}

/**
 * The ignore rules in force in one directory. Patterns from all files are rewritten relative to one top directory and
 * matched as one list, in which `.roostignore` comes last and therefore wins. Git's patterns do not apply to the files
 * that it tracks.
 */
export class IgnoreRules {
  /** The directory's path below the top directory: empty, or ending with a slash. */
  readonly #prefix: string
  /** Undefined if Git's rules do not apply. */
  readonly #git: GitRules | undefined
  readonly #roost: readonly string[]
  readonly #matcher: Ignore
  readonly #roostMatcher: Ignore

  /** `same` has the same patterns, and lends its matchers. */
  private constructor(prefix: string, git: GitRules | undefined, roost: readonly string[], same?: IgnoreRules) {
    this.#prefix = prefix
    this.#git = git
    this.#roost = roost
    this.#matcher = same ? same.#matcher : matcherOf(git, roost)
    this.#roostMatcher = same ? same.#roostMatcher : matcherOf(undefined, roost)
  }

  /** Returns the rules for a directory that the user named, in which only `.roostignore` applies. */
  static forInput(): IgnoreRules {
    return new IgnoreRules('', undefined, [])
  }

  /**
   * Returns the rules that a folder inherits from the user's settings and its Git repository. If the repository's
   * patterns exclude the folder itself, it is not part of that project, and inherits none of them.
   */
  static forProject(directory: string): IgnoreRules {
    const repository = repositoryOf(directory)
    const git = gitRulesOf(repository, '')
    let rules = new IgnoreRules('', git, ['.git'])
    let above = repository.top
    for (const name of relative(above, directory).split('/').filter(Boolean)) {
      rules = rules.withFilesIn(above)
      if (rules.ignores(name, true)) return new IgnoreRules('', gitRulesOf(new Repository(directory), ''), ['.git'])
      rules = rules.below(name)
      above = join(above, name)
    }
    return rules
  }

  /** The repository that the directory belongs to, if Git's rules apply. */
  get repository(): Repository | undefined {
    return this.#git?.repository
  }

  /** Adds the ignore files and the repository of this directory, whose path on disk is `directory`. */
  withFilesIn(directory: string): IgnoreRules {
    const git = this.#gitRulesIn(directory)
    const roost = readPatterns(`${directory}/.roostignore`, this.#prefix)
    if (git === this.#git && roost.length === 0) return this
    return new IgnoreRules(this.#prefix, git, this.#roost.concat(roost))
  }

  /** Returns the rules that a subdirectory inherits. */
  below(name: string): IgnoreRules {
    return new IgnoreRules(`${this.#prefix}${name}/`, this.#git, this.#roost, this)
  }

  ignores(name: string, isDirectory: boolean): boolean {
    // Matching costs more than reading a file's attributes, so skip it unless there is an ignore file.
    if (!this.#git?.patterns.length) return this.ignoresWithoutGit(name, isDirectory)
    if (!this.#matcher.ignores(`${this.#prefix}${name}${isDirectory ? '/' : ''}`)) return false
    if (this.ignoresWithoutGit(name, isDirectory)) return true
    return !this.#git.repository.tracked.has(this.#prefix.slice(this.#git.prefix.length) + name)
  }

  /** Returns whether an entry would be ignored even without Git's rules. */
  ignoresWithoutGit(name: string, isDirectory: boolean): boolean {
    if (!this.#roost.some((pattern) => pattern !== '.git')) return this.#roost.includes(name)
    return this.#roostMatcher.ignores(`${this.#prefix}${name}${isDirectory ? '/' : ''}`)
  }

  /** Returns whether a `!` line of a `.roostignore` spells out the name of this file. */
  names(name: string): boolean {
    return this.#roost.some((line) => {
      const last = /^!(?:.*\/)?((?:[^*?[\\/]|\\.)+?) *$/.exec(line)?.[1]
      return (
        last?.replaceAll(/\\(.)/g, '$1') === name && matcherOf(undefined, [line.slice(1)]).ignores(this.#prefix + name)
      )
    })
  }

  #gitRulesIn(directory: string): GitRules | undefined {
    let git = this.#git
    if (!git) return undefined
    if (git.prefix !== this.#prefix && existsSync(diskPath(`${directory}/.git`))) {
      // A submodule has only its own patterns. Any other clone is also a directory of the outer project.
      const isSubmodule = git.repository.tracked.get(this.#prefix.slice(git.prefix.length, -1)) === 'submodule'
      const inner = gitRulesOf(new Repository(directory), this.#prefix)
      git = isSubmodule ? inner : { ...inner, patterns: [...git.patterns, ...inner.patterns] }
    }
    const patterns = readPatterns(`${directory}/.gitignore`, this.#prefix)
    return patterns.length === 0 ? git : { ...git, patterns: [...git.patterns, ...patterns] }
  }
}

/** Returns a function that tells whether a project folder's rules exclude an existing path below it. */
export function ignoredIn(folder: string): (path: string) => boolean {
  const known = new Map<string, IgnoreRules>()
  return (path) => {
    let rules: IgnoreRules | undefined
    let current = folder
    for (const name of relative(folder, path).split('/').filter(Boolean)) {
      rules = known.get(current) ?? (rules ?? IgnoreRules.forProject(folder)).withFilesIn(current)
      known.set(current, rules)
      current = join(current, name)
      if (rules.ignores(name, statSync(current, { throwIfNoEntry: false })?.isDirectory() ?? false)) return true
      rules = rules.below(name)
    }
    return false
  }
}

function gitRulesOf(repository: Repository, prefix: string): GitRules {
  const { ignoreFiles, ignoresCase } = repository.readSettings()
  return { repository, prefix, ignoresCase, patterns: ignoreFiles.flatMap((file) => readPatterns(file, prefix)) }
}

/** Compiles the patterns. Unlike Git, `!data/a.csv` in `.roostignore` works even if `data/` is ignored. */
function matcherOf(git: GitRules | undefined, roost: readonly string[]): Ignore {
  const matcher = ignore({ ignorecase: git?.ignoresCase ?? false, allowRelativePaths: true }).add(git?.patterns ?? [])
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
  // Git compares patterns with names byte for byte, so they need not be valid UTF-8.
  const text =
    encodingOf(bytes) === 'utf-8'
      ? decodePath(bytes).replace(/^\uFEFF/, '')
      : decodeText(bytes, file, 'FILE_UNREADABLE')
  const lines = text.split(/\r\n?|\n/)
  const patterns = lines.filter((line) => !/^(#|!?\/?\s*$)/.test(line))
  if (prefix === '') return patterns
  const base = prefix.replaceAll(/[*?[\]\\]/g, '\\$&')
  return patterns.map((line) => {
    const sign = line.startsWith('!') ? '!' : ''
    const pattern = line.slice(sign.length)
    const isAnchored = pattern.trimEnd().slice(0, -1).includes('/')
    return `${sign}/${base}${isAnchored ? pattern.replace(/^\//, '') : `**/${pattern}`}`
  })
}
