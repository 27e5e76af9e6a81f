import { Ad, evaluateAttribute, isList, type Value } from '../../../overlay/index.ts'
import { urlBelow } from '../../protocol/index.ts'
import type { Draft } from '../draft.ts'
import { isRelative, type Locations } from '../locations.ts'
import { fileNameOf } from '../uri.ts'
import type { JobAd } from './job-ad.ts'
import { Parameters } from './parameters.ts'

interface Context {
  readonly draft: Draft
  readonly parameters: Parameters
  readonly locations: Locations
}

/**
 * Stages volume files given by logical name. gLite only placed the job near its data; roost copies the files into the
 * sandbox.
 */
export function readData(ad: JobAd, { draft, parameters, locations }: Context): void {
  for (const name of ['InputData', 'DataRequirements'])
    for (const uri of namesIn(ad.value(name)).flatMap((one) => parameters.all(one))) {
      const url = locations.resolve(uri, ad.origin(name))
      draft.fetch(fileNameOf(url), url, ad.origin(name))
    }
}

/** Collects file names from a string, a list, or the `InputData` attributes in `DataRequirements`. */
function namesIn(value: Value): readonly string[] {
  if (isList(value)) return value.flatMap(namesIn)
  if (value instanceof Ad) return namesIn(evaluateAttribute(value, 'InputData'))
  return typeof value === 'string' ? [value] : []
}

/** In CREAM, this destination keeps the output for the user to fetch, which is roost's default. */
const KEPT = /^gsiftp:\/\/localhost(\/|$)/i

/** Reads where the output files go. */
export function readDestinations(ad: JobAd, context: Context): void {
  const { draft, parameters, locations } = context
  const upload = (name: string, uri: string, attribute: string): void => {
    const origin = ad.origin(attribute)
    if (/[*?]/.test(name)) throw draft.unsupported(origin, `the pattern \`${name}\` cannot have a single destination`)
    locations.upload(
      parameters.all(name),
      parameters.all(uri).map((one) => locations.resolve(one, origin)),
      origin,
    )
  }
  const [files, uris] = [ad.texts('OutputSandbox'), ad.texts('OutputSandboxDestURI')]
  const base = ad.text('OutputSandboxBaseDestURI')
  if (uris.length > 0 && uris.length !== files.length)
    throw draft.fault(ad.origin('OutputSandboxDestURI'), 'expected one URI for each file in the OutputSandbox')
  for (const [index, written] of uris.entries()) {
    const [file = '', uri] = [files[index], base && isRelative(written) ? urlBelow(base, written) : written]
    if (!isRelative(uri) && !KEPT.test(uri)) upload(file, uri, 'OutputSandboxDestURI')
    else if (fileNameOf(uri) !== file)
      draft.note(ad.origin('OutputSandboxDestURI'), `\`roost get\` fetches \`${file}\` under that name`)
  }
  if (base !== undefined && uris.length === 0 && !KEPT.test(base)) readBase(base, ad, context)
  const data = ad.value('OutputData') ?? []
  for (const entry of isList(data) ? data : [data]) {
    const [file, name, element] = ['OutputFile', 'LogicalFileName', 'StorageElement'].map((attribute) =>
      entry instanceof Ad ? evaluateAttribute(entry, attribute) : undefined,
    )
    if (typeof file !== 'string' || typeof name !== 'string')
      throw draft.unsupported(ad.origin('OutputData'), 'each entry needs an `OutputFile` and a `LogicalFileName`')
    if (element) draft.note(ad.origin('OutputData'), `the storage element of \`${file}\` is ignored`)
    upload(file, name, 'OutputData')
  }
}

/** Sets the directory that receives the OutputSandbox. Each element of a parametric job gets a subdirectory. */
function readBase(uri: string, ad: JobAd, { draft, parameters, locations }: Context): void {
  const origin = ad.origin('OutputSandboxBaseDestURI')
  const url = locations.resolve(uri, origin)
  draft.set(['stage', 'to'], parameters === Parameters.NONE ? url : `${url.replace(/\/+$/, '')}/{element}`, origin)
}
