import { constants } from 'node:os'

export type ErrnoName = keyof typeof constants.errno

/** An error to return to the kernel. */
export class FuseError extends Error {
  readonly code: ErrnoName

  constructor(code: ErrnoName, message: string = code) {
    super(message)
    this.code = code
  }
}

const EQUIVALENTS: Readonly<Record<string, ErrnoName>> = {
  DENIED: 'EACCES',
  FILE_ARCHIVED: 'ENODATA',
  KEY_REQUIRED: 'EACCES',
  NOT_MEMBER: 'EACCES',
  CREDENTIAL_REVOKED: 'EACCES',
}

/** Returns the POSIX error that corresponds to a `FuseError` or `RoostError`, or undefined if there is none. */
export function errnoOf(thrown: unknown): ErrnoName | undefined {
  const code = String((thrown as { readonly code?: unknown } | undefined)?.code)
  return Object.hasOwn(constants.errno, code) ? (code as ErrnoName) : EQUIVALENTS[code]
}
