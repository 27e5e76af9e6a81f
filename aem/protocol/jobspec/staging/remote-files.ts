import { malformedJob, type FieldReader } from '../fields/index.ts'
import { EXPECTED_URL, isStagingUrl, OTHER_SCHEMES, URL_CHARS_MAX } from './staging-urls.ts'
import { volumePathOf } from './volume-files.ts'

/** A file that each node fetches before a unit starts. `name` is a relative path. */
export interface RemoteFile {
  readonly name: string
  /** A URL (`isStagingUrl`), a volume path (`volumePathOf`) or a sandbox file (`sandboxFileOf`). */
  readonly url: string
  /** The expected checksum as 64 hexadecimal digits. Without it, any content is accepted. */
  readonly sha256?: string
}

/** A file in another job's sandbox: `job:ID/path`, or `job:ID.2/path` for unit 2. */
export interface SandboxFile {
  /** The job id. A job file may also use a prefix, or the name of another job in the file. */
  readonly job: string
  readonly unit: number
  readonly path: string
}

/** Parses a `job:` URL. Returns undefined for any other URL. */
export function sandboxFileOf(url: string): SandboxFile | undefined {
  const [, job, unit = '0', path] = /^job:([^/]+?)(?:\.(\d{1,3}))?\/(.+)$/s.exec(url) ?? []
  return job === undefined ? undefined : { job, unit: Number(unit), path: path! }
}

/** Formats a `job:` URL with a resolved job id. */
export function sandboxUrl({ unit, path }: SandboxFile, jobId: string): string {
  return `job:${jobId}${unit === 0 ? '' : `.${unit}`}/${path}`
}

interface Bounds {
  readonly countMax: number
  readonly charsMax: number
}

/** Parses `stage.from`, which maps each file name to a URL or `{ url, sha256 }`. */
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
  const isKnown = (text: string): boolean => isStagingUrl(text) || volumePathOf(text) !== undefined
  if (url !== undefined && (inSandbox ? isInside(inSandbox.path) : isKnown(url))) return url
  throw malformedJob(path, `expected ${EXPECTED_URL}, \`VOLUME:/path\` or \`job:ID/path\`; ${OTHER_SCHEMES}`)
}

function isInside(path: string): boolean {
  return path.split('/').every((part) => part !== '' && part !== '.' && part !== '..')
}
