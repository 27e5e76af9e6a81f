import { shape, type Shape } from '../../../../overlay/index.ts'
import { parseElementId, parseUnitId, type UnitId } from '../../base/index.ts'
import { elementCountOf, LISTED_COUNT_MAX, IndexSet, type ArrayDescription } from '../arrays/index.ts'
import { malformedJob, type FieldReader } from '../fields/index.ts'
import type { RemoteFile } from './remote-files.ts'
import { EXPECTED_URL, isStagingUrl, OTHER_SCHEMES, URL_CHARS_MAX, urlBelow } from './staging-urls.ts'
import { checkPlaceholders, destinationOf, volumePathOf } from './volume-files.ts'

/** The fields of `stage` that exchange single files with servers, volumes and the submit node. */
export interface Transfers {
  /** Sandbox files that are copied to their URLs after a unit exits with 0. */
  readonly upload?: readonly RemoteFile[]
  readonly logins?: Logins
  /** For each placeholder in the names and URLs of `from` and `upload`, one value per array element. */
  readonly parameters?: Readonly<Record<string, readonly string[]>>
}

/** Logins by `HOST` or `HOST:PORT`. */
export type Logins = Readonly<Record<string, Login>>

export interface Login {
  readonly user?: string
  /** The name of the job's secret that holds a password or an SSH private key. */
  readonly secret: string
  /** The accepted SSH host keys, each as `TYPE BASE64`. */
  readonly hostKeys?: readonly string[]
}

interface StagedJob {
  readonly tasks?: object
  readonly array?: ArrayDescription
  readonly wholeArray?: ArrayDescription
  readonly stage: Transfers & { readonly from?: readonly RemoteFile[]; readonly to?: string }
}

interface Bounds {
  readonly countMax: number
  readonly charsMax: number
}

const LOGINS_COUNT_MAX = 16
const WORD_CHARS_MAX = 256
const HOST_KEYS: Bounds = { countMax: 8, charsMax: 3_000 }

export const loginsShape: Shape<Logins> = shape.table(
  shape.record({
    user: shape.optional(shape.text(WORD_CHARS_MAX)),
    secret: shape.text(WORD_CHARS_MAX),
    hostKeys: shape.optional(shape.list(shape.text(HOST_KEYS.charsMax), HOST_KEYS.countMax)),
  }),
  { countMax: LOGINS_COUNT_MAX, keyCharsMax: WORD_CHARS_MAX },
)

/** Parses `stage.upload`, `stage.logins` and `stage.parameters`. */
export function readTransfers(stage: FieldReader, bounds: Bounds): Transfers {
  const [upload, logins, parameters] = ['upload', 'logins', 'parameters'].map((name) => stage.table(name))
  const valueBounds = { ...bounds, countMax: LISTED_COUNT_MAX }
  return {
    ...(upload && { upload: readUploads(upload, bounds, parameters?.names()) }),
    ...(logins && { logins: readLogins(logins) }),
    ...(parameters && {
      parameters: Object.fromEntries(parameters.names().map((name) => [name, parameters.texts(name, valueBounds)])),
    }),
  }
}

function readUploads(table: FieldReader, { countMax, charsMax }: Bounds, parameters?: string[]): RemoteFile[] {
  const uploads = table.names().flatMap((written) => {
    const name = table.ownPath(written, charsMax)
    const urls = Array.isArray(table.take(written))
      ? table.texts(written, { countMax, charsMax: URL_CHARS_MAX })
      : [table.text(written, URL_CHARS_MAX) ?? '']
    return urls.map((url) => {
      if (!isStagingUrl(url) && !volumePathOf(url))
        throw table.fault([written], `expected ${EXPECTED_URL}, or \`VOLUME:/path\`; ${OTHER_SCHEMES}`)
      checkPlaceholders(url, ['stage', 'upload', written], parameters)
      return { name, url }
    })
  })
  if (uploads.length > countMax) throw table.fault([], `more than ${countMax} files`)
  return uploads
}

function readLogins(table: FieldReader): Logins {
  if (table.names().length > LOGINS_COUNT_MAX) throw table.fault([], `more than ${LOGINS_COUNT_MAX} servers`)
  return Object.fromEntries(table.names().map((server) => [server.toLowerCase(), readLogin(table, server)]))
}

function readLogin(table: FieldReader, server: string): Login {
  if (!/^[a-z0-9[][\w.:\]-]{0,255}$/i.test(server)) throw table.fault([server], 'expected `HOST` or `HOST:PORT`')
  const login = table.table(server)
  const [user, secret = ''] = [login?.text('user', WORD_CHARS_MAX), login?.text('secret', WORD_CHARS_MAX)]
  const hostKeys = login?.texts('host-keys', HOST_KEYS) ?? []
  login?.refuseOthers({})
  if (!/^[A-Za-z_]\w*$/.test(secret))
    throw table.fault([server, 'secret'], 'expected the name of a variable that holds a password or a private key')
  if (!hostKeys.every((key) => /^[\w@.-]+ [A-Za-z0-9+/=]{20,}( .*)?$/.test(key)))
    throw table.fault([server, 'host-keys'], 'expected public keys such as `ssh-ed25519 AAAA...`')
  return { secret, ...(user !== undefined && { user }), ...(hostKeys.length > 0 && { hostKeys }) }
}

/** Checks that each element has a value for each parameter, and that expanded names and URLs fit into an order. */
export function checkTransfers({ array, wholeArray, stage }: StagedJob, pathCharsMax: number): void {
  if (!stage.upload && !stage.parameters) return
  const longest = new Map(['job', 'element', 'unit'].map((name) => [name, 26]))
  for (const [name, values] of Object.entries(stage.parameters ?? {})) {
    if (!array || values.length !== elementCountOf(wholeArray ?? array))
      throw malformedJob(['stage', 'parameters', name], 'expected one value for each element of the array')
    longest.set(name, Math.max(longest.get(name) ?? 0, ...values.map(({ length }) => length)))
  }
  const lengthOf = (text: string): number =>
    [...text.matchAll(PLACEHOLDER)].reduce((sum, [, name = '']) => sum + (longest.get(name) ?? 0), text.length)
  for (const { name, url } of [...(stage.from ?? []), ...(stage.upload ?? [])]) {
    // Percent-encoding turns one character into at most nine.
    const appended = url.endsWith('/') ? 9 * lengthOf(name) : 0
    if (lengthOf(name) > pathCharsMax || lengthOf(url) + appended > URL_CHARS_MAX)
      throw malformedJob(['stage'], `the name or URL of \`${name}\` is too long once it is expanded`)
  }
}

const PLACEHOLDER = /\{(\w+)\}/g

interface UnitTransfers {
  readonly remoteInputs?: readonly RemoteFile[]
  readonly publishTo?: string
  readonly uploads?: readonly RemoteFile[]
  readonly logins?: Logins
}

/** Returns the files that one unit fetches and sends. Only unit 0 uploads to a URL that has no `{unit}`. */
export function transfersOf({ array, wholeArray, stage, tasks }: StagedJob, unitId: UnitId): UnitTransfers {
  const { from, to, upload = [], logins, parameters } = stage
  if (!from && to === undefined && upload.length === 0) return {}
  const { jobId = '', index } = parseUnitId(unitId) ?? {}
  const position =
    parameters && array ? (IndexSet.of(wholeArray ?? array).positionOf(parseElementId(jobId)?.element ?? -1) ?? -1) : -1
  const fill = (text: string): string => withParameters(text, parameters, position)
  const uploads = upload
    .filter(({ url }) => index === 0 || url.includes('{unit}'))
    .map((file) => {
      const [name, url] = [fill(destinationOf(file.name, unitId)), fill(destinationOf(file.url, unitId))]
      return { name, url: /^[^?]*\/$/.test(file.url) ? urlBelow(url, name.slice(name.lastIndexOf('/') + 1)) : url }
    })
  // In a job with tasks, unit 0 collects the files of all units.
  const hasResults = index === 0 || !tasks
  return {
    ...(from && { remoteInputs: from.map((file) => ({ ...file, name: fill(file.name), url: fill(file.url) })) }),
    ...(hasResults && to !== undefined && { publishTo: destinationOf(to, unitId) }),
    ...(hasResults && uploads.length > 0 && { uploads }),
    ...(logins && { logins }),
  }
}

/** Returns what a text of `stage.from` becomes for the elements of an array, or undefined if it has no parameters. */
export function variantsOf(text: string, { stage: { parameters = {} } }: StagedJob): string[] | undefined {
  const [, values] = Object.entries(parameters).find(([name]) => text.includes(`{${name}}`)) ?? []
  return values && [...new Set(values.map((_, position) => withParameters(text, parameters, position)))]
}

function withParameters(text: string, parameters: StagedJob['stage']['parameters'], position: number): string {
  return text.replaceAll(PLACEHOLDER, (all, name: string) => parameters?.[name]?.[position] ?? all)
}

/** Returns every source and destination in a job's `stage`. */
export function stagingUrlsOf({ stage: { from = [], upload = [], to } }: StagedJob): string[] {
  return [...from, ...upload].map(({ url }) => url).concat(to ?? [])
}
