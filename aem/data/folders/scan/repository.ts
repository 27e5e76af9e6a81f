import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { RoostError } from '../../../../overlay/index.ts'
import { decodePath, diskPath, parentOf } from '../index.ts'

/** How long Git may take to read its configuration or index. */
const TIMEOUT_MS = 60_000
const OUTPUT_BYTES_MAX = 1024 ** 3
/** The mode of an index entry that stands for a submodule. */
const GITLINK = '160000'

/** The paths in a repository's index, with the directories above them. */
export type TrackedPaths = ReadonlyMap<string, 'submodule' | 'other'>

/**
 * Asks Git what only it knows about a work tree: which files it tracks, and which ignore files are configured. A
 * directory without `.git` has only the user's own settings.
 *
 * The repository is named explicitly, so it may belong to another user. That is safe because these commands read only
 * the configuration and the index, with the file system monitor and all transports turned off.
 */
export class Repository {
  readonly top: string
  /** Set once the tracked files were needed, but Git could not be started. */
  isUnreadable = false
  readonly #gitDirectory: string
  #tracked: TrackedPaths | undefined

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
