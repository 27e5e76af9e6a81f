import { malformedJob, type FieldReader } from './field-reader.ts'
import { volumePathOf } from './volume-files.ts'

/** A file that each node fetches itself before a unit starts: `name` is a relative path, `sha256` 64 hexadecimal digits. */
export interface RemoteFile {
  readonly name: string
  /** On the web, in a volume (`volumePathOf`), or in the sandbox of a unit (`sandboxFileOf`). */
  readonly url: string
  /** Absent: whatever is there is taken. */
  readonly sha256?: string
}

export const URL_CHARS_MAX = 2_048

/**
 * Without a user and a password: the URL of a file that cannot be fetched is told to everybody. The protocol reads no more of it than that, and the
 * node that fetches it the rest.
 */
export const WEB_URL = /^https?:\/\/[^\s/?#@\\]+([/?#]\S*)?$/i

/** A file in the sandbox of another job: `job:ID/path`, with `job:ID.2/path` of its unit 2. */
export interface SandboxFile {
  /** By its id, in a job file also by its name there, or the beginning of its id. */
  readonly job: string
  readonly unit: number
  readonly path: string
}

/** Undefined of a URL that is for the web. */
export function sandboxFileOf(url: string): SandboxFile | undefined {
  const [, job, unit = '0', path] = /^job:([^/]+?)(?:\.(\d{1,3}))?\/(.+)$/s.exec(url) ?? []
  return job === undefined ? undefined : { job, unit: Number(unit), path: path! }
}

/** The same file, of the job with this id. */
export function sandboxUrl({ unit, path }: SandboxFile, jobId: string): string {
  return `job:${jobId}${unit === 0 ? '' : `.${unit}`}/${path}`
}

interface Bounds {
  readonly countMax: number
  readonly charsMax: number
}

/** `stage.from`: each name with its URL, or with `{ url, sha256 }`. */
export function readRemoteFiles(stage: FieldReader, { countMax, charsMax }: Bounds): RemoteFile[] {
  const table = stage.table('from')
  const names = table?.names() ?? []
  if (names.length > countMax) throw malformedJob(['stage', 'from'], `more than ${countMax} files`)
  return names.map((written) => {
    const name = table!.ownPath(written, charsMax)
    const value = table!.take(written)
    if (typeof value !== 'object') return { name, url: readUrl(table!, written, ['stage', 'from', written]) }
    const file = table!.table(written)!
    const url = readUrl(file, 'url', ['stage', 'from', written, 'url'])
    const sha256 = file.text('sha256', 64)?.toLowerCase()
    file.refuseOthers({})
    if (sha256 !== undefined && !/^[0-9a-f]{64}$/.test(sha256))
      throw malformedJob(['stage', 'from', written, 'sha256'], 'expected 64 hexadecimal digits')
    return { name, url, ...(sha256 !== undefined && { sha256 }) }
  })
}

function readUrl(fields: FieldReader, name: string, path: readonly string[]): string {
  const url = fields.text(name, URL_CHARS_MAX)
  const inSandbox = url === undefined ? undefined : sandboxFileOf(url)
  const isKnown = (text: string): boolean => WEB_URL.test(text) || volumePathOf(text) !== undefined
  if (url !== undefined && (inSandbox ? isInside(inSandbox.path) : isKnown(url))) return url
  throw malformedJob(path, 'expected an http or https URL without credentials, `VOLUME:/path` or `job:ID/path`')
}

function isInside(path: string): boolean {
  return path.split('/').every((part) => part !== '' && part !== '.' && part !== '..')
}
