import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { runProgram, type ProgramResult } from '../../../lib/common/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { relativePathHint, type Archive } from './settings.ts'
import type { ArchiveState } from './state.ts'

/** How much of a failed command's last line the member sees. */
const QUOTED_CHARS_MAX = 300
/** A command that has run for this long is taken to have logged in. Servers delay a refusal by a few seconds. */
const LOGIN_MS = 10_000
/** How many last lines may tell of a refusal. scp and rsync add their own to that of ssh. */
const READ_LINES_COUNT = 4
/** EX_NOPERM of sysexits(3). */
const REJECTED_STATUS = 77
/** What ssh, FTP, HTTP, SMB, S3 and OAuth clients print when their credentials are refused. */
const REJECTED =
  /permission denied \((publickey|password|keyboard|gssapi)|unable to authenticate|authentication fail|login (incorrect|failed)|: 530 |401 unauthorized|StatusCode: 403|logon is invalid|LOGON_FAILURE|InvalidAccessKeyId|SignatureDoesNotMatch|invalid_grant/i

type Verb = 'login' | 'put' | 'restore' | 'get'

export interface CommandsOptions {
  readonly archive: Archive
  readonly state: ArchiveState
  /** Whether the caller may go on to rely on a copy. If not, commands run in the daemon's working directory. */
  readonly isVerifying: boolean
  readonly log: Log
  readonly signal: AbortSignal
}

/**
 * Runs an archive's commands. A copy counts only if it can be found from any working directory, so while copies are
 * verified each command runs in an empty one. Only one command at a time tries credentials that may be wrong, and none
 * repeats those that were rejected, because sites lock accounts.
 */
export class ArchiveCommands {
  readonly #options: CommandsOptions
  readonly #directory: string
  #isLoggedIn = false
  /** A file that `put` has left in its working directory. */
  #stray: string | undefined

  /** `directory` holds the working directories. */
  constructor(options: CommandsOptions, directory: string) {
    this.#options = options
    this.#directory = directory
  }

  /** Like the other commands, throws `TRANSFER_FAILED`, or `DENIED` or `CONFIG_MALFORMED` if no name would work. */
  put(name: string, file: string): Promise<void> {
    return this.#run('put', name, file)
  }

  /** Asks the archive to get a file ready, if it has a command for that. */
  async restore(name: string): Promise<void> {
    if (this.#options.archive.restore) await this.#run('restore', name, '')
  }

  async get(name: string, file: string): Promise<void> {
    await this.#run('get', name, file)
    if (!existsSync(file)) throw this.failure(`its get command did not deliver ${name}`)
  }

  /** Returns the error for something that went wrong in the archive. */
  failure(what: string, cause?: unknown): RoostError {
    return new RoostError('TRANSFER_FAILED', `archive ${this.#options.archive.name}: ${what}`, {
      cause,
      hint: "run the command again, or ask the owner of the archive's machine, whose log has the details",
    })
  }

  async #run(verb: Verb, name: string, file: string): Promise<void> {
    const { archive, state, signal } = this.#options
    const { running } = await state.logins.run(async () => {
      signal.throwIfAborted()
      if (state.rejection) throw state.rejection
      // Any other failure is left to the command itself, which tries harder.
      if (archive.login && !this.#isLoggedIn) await this.#start('login', name, file)
      const running = this.#start(verb, name, file)
      this.#isLoggedIn ||= archive.login !== undefined || (await logsIn(running))
      return { running }
    })
    const failure = await running
    if (failure) throw failure
  }

  /** Returns a failure that concerns only this name, and throws any other. */
  async #start(verb: Verb, name: string, file: string): Promise<RoostError | undefined> {
    const { archive, isVerifying, signal } = this.#options
    const [program = '', ...args] = archive[verb]!.map((word) =>
      word.replace(/\{file\}|\{name\}/g, (field) => (field === '{file}' ? file : name)),
    )
    const top = await mkdtemp(join(this.#directory, `${verb}-`))
    // At the same depth, a path through `..` would lead both commands to the same place.
    const empty = verb === 'put' ? top : join(top, 'work')
    await mkdir(empty, { recursive: true })
    const result = await runProgram(program.includes('/') ? resolve(program) : program, args, {
      ...{ timeoutMs: Infinity, truncates: true, signal },
      cwd: isVerifying ? empty : undefined,
    })
    if (verb === 'put') this.#stray ??= (await readdir(top, { recursive: true })).find((path) => path.includes(name))
    await rm(top, { recursive: true, force: true })
    signal.throwIfAborted()
    return result.failure === undefined ? undefined : this.#explain(verb, name, program, result)
  }

  #explain(verb: Verb, name: string, program: string, result: ProgramResult): RoostError | undefined {
    const { archive, state, log } = this.#options
    const { failure, status, startError, stderr } = result
    const lines = stderr.trim().split('\n').slice(-READ_LINES_COUNT)
    const lastLine = lines.at(-1)!
    const said = lastLine && `: ${lastLine.slice(-QUOTED_CHARS_MAX)}`
    const isRejected = status === REJECTED_STATUS || lines.some((line) => REJECTED.test(line))
    if (verb === 'login' && !isRejected) return undefined
    log.warn({ archive: archive.name, verb, bundle: name, failure, stderr }, "an archive's command failed")
    if (isRejected) {
      state.rejection = new RoostError('DENIED', `archive ${archive.name} rejected the credentials${said}`, {
        hint: "the owner of the archive's machine must correct them, and then run `roost doctor`; until then, jobs do not ask it again",
      })
      throw state.rejection
    }
    if (startError?.code === 'ENOENT')
      throw new RoostError('CONFIG_MALFORMED', `archive ${archive.name}: the program ${program} is not installed`, {
        hint: `the owner of the archive's machine can install it in the daemon's PATH, or correct plugins.xfs.archives.${archive.name}`,
      })
    if (verb !== 'put' && this.#stray !== undefined)
      throw new RoostError(
        'CONFIG_MALFORMED',
        `archive ${archive.name} writes to ${dirname(this.#stray)}/ in the working directory, which can change`,
        { hint: relativePathHint(archive.name) },
      )
    const error = this.failure(`its ${verb} command ${failure} for ${name}${said}`)
    if (!/no such file|not found/i.test(lastLine)) return error
    return new RoostError(error.code, error.message, {
      hint: `if a path is relative, ${relativePathHint(archive.name)}`,
    })
  }
}

/** Waits until a command has ended, or has outlasted any login. Returns whether it has not failed by then. */
async function logsIn(running: Promise<RoostError | undefined>): Promise<boolean> {
  const { promise: outlasted, resolve: outlast } = Promise.withResolvers<undefined>()
  const timer = setTimeout(() => outlast(undefined), LOGIN_MS)
  return (await Promise.race([running, outlasted]).finally(() => clearTimeout(timer))) === undefined
}
