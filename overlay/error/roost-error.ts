import { ERROR_CODES, type ErrorCode } from './codes.ts'

export interface RoostErrorOptions {
  readonly cause?: unknown
  /** Machine-readable details, such as ids, counts and limits. */
  readonly data?: Readonly<Record<string, unknown>>
  /** False if the request may have taken effect despite the error. Default: true. */
  readonly certain?: boolean
  /** Overrides the code's default hint. */
  readonly hint?: string
  /** The position in the input. Lines and columns start at 1. */
  readonly line?: number
  readonly column?: number
  readonly file?: string
}

/** The serialised form of an error, on the wire and in `--json` output. */
export interface ErrorRecord {
  readonly code: ErrorCode
  readonly message: string
  readonly hint: string
  readonly certain: boolean
  readonly data?: Readonly<Record<string, unknown>>
  readonly line?: number
  readonly column?: number
  readonly file?: string
}

/** An external failure or invalid input. The code is stable (docs/reference/errors.md); the message may change. */
export class RoostError extends Error {
  readonly code: ErrorCode
  readonly certain: boolean
  readonly hint: string
  readonly data?: Readonly<Record<string, unknown>>
  readonly line?: number
  readonly column?: number
  readonly file?: string

  constructor(code: ErrorCode, message: string, options: RoostErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.name = 'RoostError'
    this.code = code
    this.certain = options.certain ?? true
    this.hint = options.hint ?? ERROR_CODES[code].hint
    if (options.data !== undefined) this.data = options.data
    if (options.line !== undefined) this.line = options.line
    if (options.column !== undefined) this.column = options.column
    if (options.file !== undefined) this.file = options.file
  }

  /** Makes `instanceof` accept errors with a known code from another copy of this class, such as a plugin's. */
  static override [Symbol.hasInstance](value: unknown): value is RoostError {
    // A subclass inherits this method, and must not match every RoostError.
    if (this !== RoostError) return Function.prototype[Symbol.hasInstance].call(this, value)
    return value instanceof Error && value.name === 'RoostError' && 'code' in value && isErrorCode(value.code)
  }

  /** The exit status of a command that ends with this error. */
  get exitCode(): number {
    return ERROR_CODES[this.code].exit
  }

  toJSON(): ErrorRecord {
    return {
      code: this.code,
      message: this.message,
      hint: this.hint,
      certain: this.certain,
      ...(this.data && { data: this.data }),
      ...(this.line !== undefined && { line: this.line }),
      ...(this.column !== undefined && { column: this.column }),
      ...(this.file !== undefined && { file: this.file }),
    }
  }
}

function isErrorCode(value: unknown): value is ErrorCode {
  return typeof value === 'string' && Object.hasOwn(ERROR_CODES, value)
}

/** Rebuilds an error received from a peer or the daemon. An unknown or missing code becomes `INTERNAL`. */
export function errorFromRecord(value: unknown): RoostError {
  const record = (typeof value === 'object' && value !== null ? value : {}) as Partial<
    Record<keyof ErrorRecord, unknown>
  >
  const code = isErrorCode(record.code) ? record.code : 'INTERNAL'
  const message =
    typeof record.message === 'string'
      ? record.message.slice(0, MESSAGE_CHARS_MAX)
      : 'the remote side failed without an error message'
  return new RoostError(code, message, {
    certain: record.certain !== false,
    ...(typeof record.hint === 'string' && { hint: record.hint.slice(0, MESSAGE_CHARS_MAX) }),
    ...(typeof record.data === 'object' && record.data !== null && { data: record.data as Record<string, unknown> }),
    ...(typeof record.line === 'number' && { line: record.line }),
    ...(typeof record.column === 'number' && { column: record.column }),
    ...(typeof record.file === 'string' && { file: record.file.slice(0, MESSAGE_CHARS_MAX) }),
  })
}

/** Returns a `RoostError` unchanged, and wraps any other thrown value as the cause of an `INTERNAL` error. */
export function asRoostError(thrown: unknown): RoostError {
  if (thrown instanceof RoostError) return thrown
  const message = thrown instanceof Error ? thrown.message : String(thrown)
  return new RoostError('INTERNAL', message, { cause: thrown, certain: false })
}

/** Error text received from a peer is truncated to this length. */
const MESSAGE_CHARS_MAX = 4_000
