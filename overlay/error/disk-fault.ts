/** The classification of a failed disk operation. */
export interface DiskFault {
  /** Set for the two failures that an operator must fix; undefined for all others. */
  readonly code: 'DISK_FULL' | 'DIRECTORY_UNWRITABLE' | undefined
  /** The errno(3) name, if there is one. */
  readonly errno: string | undefined
  /** The messages of the error and its causes, innermost first. */
  readonly words: string
}

const CODE_BY_ERRNO: Readonly<Record<string, DiskFault['code']>> = {
  ENOSPC: 'DISK_FULL',
  EDQUOT: 'DISK_FULL',
  EACCES: 'DIRECTORY_UNWRITABLE',
  EPERM: 'DIRECTORY_UNWRITABLE',
  EROFS: 'DIRECTORY_UNWRITABLE',
}

/** Maps strerror(3) texts to errno names, because LevelDB reports only the text. */
const ERRNO_BY_WORDS: readonly (readonly [string, string])[] = [
  ['no space left on device', 'ENOSPC'],
  ['disk quota exceeded', 'EDQUOT'],
  ['permission denied', 'EACCES'],
  ['read-only file system', 'EROFS'],
]

/** How many causes to follow. Databases and streams wrap the original error, but never this deeply. */
const CAUSE_DEPTH_MAX = 8

/** Classifies a disk error by inspecting it and its causes. */
export function diskFault(thrown: unknown): DiskFault {
  const chain: Error[] = []
  for (let at = thrown; at instanceof Error && chain.length < CAUSE_DEPTH_MAX; at = at.cause) chain.unshift(at)
  const words = chain.length === 0 ? String(thrown) : chain.map((error) => error.message).join('\n')
  const spoken = words.toLowerCase()
  const errno =
    chain.map((error) => (error as { readonly code?: unknown }).code).find(isErrno) ??
    ERRNO_BY_WORDS.find(([phrase]) => spoken.includes(phrase))?.[1]
  return { code: errno === undefined ? undefined : CODE_BY_ERRNO[errno], errno, words }
}

function isErrno(code: unknown): code is string {
  return typeof code === 'string' && /^E[A-Z0-9]+$/.test(code)
}
