import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { createReadStream, existsSync, lstatSync, readlinkSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { RoostError } from '../../../../overlay/index.ts'
import { decodePath, diskPath, parentOf } from '../index.ts'

/** How long Git may take to read its configuration or index. */
const TIMEOUT_MS = 60_000
const OUTPUT_BYTES_MAX = 1024 ** 3
/** The mode of an index entry that stands for a submodule. */
const GITLINK = '160000'
const BRANCHES = 'refs/heads/'
const SHA1_CHARS = 40

/** The paths in a repository's index, with the directories above them. */
export type TrackedPaths = ReadonlyMap<string, 'submodule' | 'other'>

/** What a work tree has checked out. `branch` is absent for a detached head. */
export interface Head {
  readonly commit: string
  readonly branch?: string
}

/** Returns the repository that a directory is in. Outside any, the result has only the user's own settings. */
export function repositoryOf(directory: string): Repository {
  let top = directory
  while (basename(top) !== '' && !existsSync(join(top, '.git'))) top = dirname(top)
  return new Repository(existsSync(join(top, '.git')) ? top : directory)
}

/**
 * Asks Git what only it knows about a work tree: which files it tracks, and which ignore files are configured. A
 * directory without `.git` has only the user's own settings.
 *
 * The repository is named explicitly, so it may belong to another user. That is safe because these commands read only
 * the configuration, the references and the index, with the file system monitor and all transports turned off.
 */
export class Repository {
  readonly top: string
  /** Set once the tracked files were needed, but Git could not be started. */
  isUnreadable = false
  readonly #gitDirectory: string
  #tracked: TrackedPaths | undefined
  #blobs: ReadonlySet<string> | undefined

  constructor(top: string) {
    this.top = top
    this.#gitDirectory = existsSync(diskPath(`${top}/.git`)) ? '.git' : '/dev/null'
  }

  /** Returns the ignore files that are not in the work tree, weakest first, and whether patterns ignore case. */
  readSettings(): { readonly ignoreFiles: readonly string[]; readonly ignoresCase: boolean } {
    const { XDG_CONFIG_HOME: config } = process.env
    const listed = this.#ask('config', '-z', '--path', '--get-regexp', '^core\\.(excludesfile|ignorecase)$')
    const settings = new Map(listed?.split('\0').map((line) => line.split('\n', 2) as [string, string]))
    const global = settings.get('core.excludesfile') ?? join(config || join(homedir(), '.config'), 'git/ignore')
    const own = this.#gitDirectory === '.git' ? this.#pathOf('info/exclude') : []
    return {
      ignoreFiles: [global, own].flat().map((file) => resolve(this.top, file)),
      ignoresCase: /^(true|yes|on|1)$/i.test(settings.get('core.ignorecase') ?? ''),
    }
  }

  /** Reads the index on first use. Throws `FILE_UNREADABLE` if Git finds the repository, but cannot list its files. */
  get tracked(): TrackedPaths {
    this.#tracked ??= this.#readIndex()
    return this.#tracked
  }

  /** Returns undefined outside a repository, and before its first commit. */
  readHead(): Head | undefined {
    const listed =
      this.#gitDirectory === '.git' ? this.#ask('rev-parse', 'HEAD', '--symbolic-full-name', 'HEAD') : undefined
    const [commit, reference = ''] = listed?.split('\n') ?? []
    if (commit === undefined) return undefined
    return reference.startsWith(BRANCHES) ? { commit, branch: reference.slice(BRANCHES.length) } : { commit }
  }

  hasBranch(branch: string): boolean {
    return this.#ask('show-ref', '--verify', '--quiet', BRANCHES + branch) !== undefined
  }

  /** Returns whether the index has a file's contents, under any name. Filters such as Git LFS hide them. */
  async hasContentsOf(file: string): Promise<boolean> {
    const lines = (): string[] => this.#ask('ls-files', '-z', '--stage')?.split('\0').slice(0, -1) ?? []
    this.#blobs ??= new Set(this.#gitDirectory === '.git' ? lines().map((line) => line.split(' ', 2)[1]!) : [])
    const [sample] = this.#blobs
    if (sample === undefined) return false
    const stats = lstatSync(file)
    const hash = createHash(sample.length === SHA1_CHARS ? 'sha1' : 'sha256').update(`blob ${stats.size}\0`)
    if (stats.isSymbolicLink()) hash.update(readlinkSync(file, 'buffer'))
    else for await (const chunk of createReadStream(file)) hash.update(chunk as Buffer)
    return this.#blobs.has(hash.digest('hex'))
  }

  /** Returns whether Git tracks a file, and the index has its contents. */
  async isStaged(file: string): Promise<boolean> {
    return this.tracked.has(relative(this.top, file)) && (await this.hasContentsOf(file))
  }

  #readIndex(): TrackedPaths {
    const tracked = new Map<string, 'submodule' | 'other'>()
    if (!existsSync(diskPath(resolve(this.top, this.#pathOf('index'))))) return tracked
    const { error, status, stdout, stderr } = this.#run(['ls-files', '-z', '--stage'])
    this.isUnreadable = (error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT'
    if (this.isUnreadable) return tracked
    if (status !== 0) {
      const reason = error?.message ?? stderr.toString().trim().replaceAll('\n', '; ')
      throw new RoostError('FILE_UNREADABLE', `cannot list the files that Git tracks in ${this.top}: ${reason}`, {
        hint: 'repair the repository, so that `git ls-files` works there',
      })
    }
    for (const line of decodePath(stdout).split('\0')) {
      const path = line.slice(line.indexOf('\t') + 1)
      tracked.set(path, line.startsWith(GITLINK) ? 'submodule' : 'other')
      for (let above = parentOf(path); !tracked.has(above); above = parentOf(above)) tracked.set(above, 'other')
    }
    return tracked
  }

  /** Locates one of the repository's own files, which a linked worktree or a submodule keeps elsewhere. */
  #pathOf(name: string): string {
    const found = this.#gitDirectory === '.git' ? this.#ask('rev-parse', '--git-path', name) : undefined
    return found?.replace(/\n$/, '') ?? `.git/${name}`
  }

  #ask(...args: string[]): string | undefined {
    const { status, stdout } = this.#run(args)
    return status === 0 ? decodePath(stdout) : undefined
  }

  #run(args: readonly string[]): ReturnType<typeof spawnSync> & { readonly stdout: Buffer } {
    const settings = [`--git-dir=${this.#gitDirectory}`, '--work-tree=.', '-c', 'core.fsmonitor=false']
    return spawnSync('git', [...settings, ...args], {
      cwd: this.top,
      env: gitEnvironment(),
      timeout: TIMEOUT_MS,
      maxBuffer: OUTPUT_BYTES_MAX,
    })
  }
}

/** Returns this process's variables without those that point Git at another repository, as they do in a hook. */
export function gitEnvironment(): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !/^GIT_(?!CONFIG_)/.test(name))
  return { ...Object.fromEntries(kept), GIT_ALLOW_PROTOCOL: '' }
}
