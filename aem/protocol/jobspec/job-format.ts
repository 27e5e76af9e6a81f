import { parseElementId } from '../base/index.ts'
import { JOB_FIELDS } from './job-fields.ts'
import { FTP_URL, sandboxFileOf, stagingUrlsOf, type RemoteFile, WEB_URL, volumePathOf } from './staging/index.ts'
import { elementCountOf, LISTED_COUNT_MAX, type ArrayDescription, type Each } from './arrays/index.ts'

/**
 * A daemon refuses a description with a field that it does not know. During a rolling upgrade, jobs that use newer
 * fields must therefore stay on upgraded nodes. Each node announces the newest job format that it reads; the first
 * release reads format 1 and announces nothing.
 */
export const JOB_FORMAT = 7
export const JOB_FORMAT_ATTRIBUTE = 'JobFormat'
/** The job format of the nodes that checkpoint a gang in steps. */
export const ROUNDS_FORMAT = 5

const FORMATS = new Map(Object.entries(JOB_FIELDS).map(([name, { format }]) => [name, format]))

/** The nested fields and values of format 1. These lists never change. */
const STAGE_FIELDS = new Set(['in', 'from', 'out', 'to'])
const REMOTE_FILE_FIELDS = new Set(['name', 'url', 'sha256'])
const DEPENDENCY_FIELDS = new Set(['job', 'on'])
const DEPENDENCY_OUTCOMES = new Set(['done', 'failed', 'any'])
/** The fields of `each` before format 5. */
const EACH_FIELDS = new Set(['files', 'lines', 'argumentsCount'])

/** The fields of a description that later formats give new kinds of value. */
interface ExtendedFields {
  readonly array?: ArrayDescription
  readonly wholeArray?: ArrayDescription
  readonly nodes?: number
  readonly tasks?: object
  readonly checkpoint?: object
  readonly service?: object
  readonly allow?: readonly string[]
  readonly each?: Each
  readonly container?: string
  readonly after?: readonly { readonly job: string; readonly on: string }[]
  readonly stage: {
    readonly from?: readonly RemoteFile[]
    readonly upload?: readonly RemoteFile[]
    readonly to?: string
    readonly snapshot?: { readonly version?: number }
  }
}

/** Returns the oldest format that can express a parsed description. */
export function jobFormatOf(description: ExtendedFields): number {
  const array = description.wholeArray ?? description.array
  return Math.max(
    ...Object.keys(description).map((name) => FORMATS.get(name) ?? 2),
    hasFormat2Values(description) ? 2 : 1,
    array && elementCountOf(array) > LISTED_COUNT_MAX ? 3 : 1,
    description.checkpoint && description.tasks && (description.nodes ?? 1) > 1 ? ROUNDS_FORMAT : 1,
    hasOtherFields(description.each ?? {}, EACH_FIELDS) ? 5 : 1,
    stagingUrlsOf(description).some((url) => FTP_URL.test(url)) ? 5 : 1,
    description.stage.snapshot?.version === undefined ? 1 : 5,
    description.service && description.allow ? 7 : 1,
  )
}

function hasFormat2Values({ container, after = [], stage }: ExtendedFields): boolean {
  return (
    hasOtherFields(stage, STAGE_FIELDS) ||
    container?.startsWith('docker://') === true ||
    after.some(({ job }) => parseElementId(job) !== undefined) ||
    after.some((one) => hasOtherFields(one, DEPENDENCY_FIELDS) || !DEPENDENCY_OUTCOMES.has(one.on)) ||
    (stage.from ?? []).some((file) => hasOtherFields(file, REMOTE_FILE_FIELDS) || !isFormat1Url(file.url)) ||
    (stage.to !== undefined && volumePathOf(stage.to) === undefined)
  )
}

function hasOtherFields(value: object, known: ReadonlySet<string>): boolean {
  return Object.keys(value).some((name) => !known.has(name))
}

function isFormat1Url(url: string): boolean {
  return WEB_URL.test(url) || volumePathOf(url) !== undefined || sandboxFileOf(url) !== undefined
}
