import { asRoostError, RoostError, type ErrorCode } from '../../overlay/index.ts'

/** How many paths the final error carries. */
const LISTED_COUNT_MAX = 20

/** The errors that concern one entry. Any other, such as a full disk or a lost daemon, would hit the rest too. */
const ENTRY_CODES: ReadonlySet<string> = new Set<ErrorCode>([
  'CONFLICT',
  'DIRECTORY_UNWRITABLE',
  'EACCES',
  'EBUSY',
  'EEXIST',
  'EINVAL',
  'EISDIR',
  'ELOOP',
  'ENAMETOOLONG',
  'ENOENT',
  'ENOTDIR',
  'ENOTEMPTY',
  'EPERM',
  'EROFS',
  'ESTALE',
  'FILE_ARCHIVED',
  'FILE_UNREADABLE',
  'TRANSFER_FAILED',
])

interface Warnings {
  warn(text: string): void
}

/** Reports the entries that a copy has to skip, so that it can continue with the rest and fail at the end. */
export class Failures {
  readonly #warnings: Warnings | undefined
  readonly #messages: string[] = []
  readonly #paths: string[] = []
  #first: RoostError | undefined
  #count = 0

  /** Each failure goes to `warnings` when it happens. Without that, the final error lists their messages. */
  constructor(warnings?: Warnings) {
    this.#warnings = warnings
  }

  /** Records an error that concerns only this path, and throws any other. */
  add(path: string, thrown: unknown): void {
    const error = asRoostError(thrown)
    if (!ENTRY_CODES.has(error.code)) throw thrown
    this.#first ??= error
    this.#count++
    if (this.#count <= LISTED_COUNT_MAX) {
      this.#paths.push(path)
      this.#messages.push(error.message)
    }
    this.#warnings?.warn(`${error.message} (${error.code})`)
  }

  /**
   * Throws `TRANSFER_FAILED` if anything was skipped. With `keepsCode`, the error has the first failure's code and exit
   * status instead, on which scripts that use `put`, `get` and `cp` rely.
   */
  requireNone({ keepsCode = false } = {}): void {
    if (!this.#first) return
    const { code, message, hint, data } = this.#first
    const summary = this.#count === 1 ? '1 entry failed' : `${this.#count} entries failed, starting with`
    throw new RoostError(
      keepsCode ? code : 'TRANSFER_FAILED',
      `${summary}: ${this.#warnings ? message : this.#messages.join('; ')}`,
      {
        hint: `everything else was copied; ${hint}`,
        data: { ...data, paths: this.#paths, count: this.#count, firstCode: code },
      },
    )
  }
}
