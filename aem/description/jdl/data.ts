import { Ad, evaluateAttribute, isList, type Value } from '../../../overlay/index.ts'
import type { Draft } from '../draft.ts'
import { fetchedUrl, fileNameOf } from '../uri.ts'
import type { JobAd } from './job-ad.ts'
import { Parameters } from './parameters.ts'

interface Context {
  readonly draft: Draft
  readonly parameters: Parameters
}

/**
 * Stages volume files given by logical name. gLite only placed the job near its data; roost copies the files into the
 * sandbox.
 */
export function readData(ad: JobAd, { draft, parameters }: Context): void {
  for (const name of ['InputData', 'DataRequirements'])
    for (const uri of namesIn(ad.value(name)).flatMap((one) => parameters.all(one))) {
      const url = fetchedUrl(uri)
      if (url === undefined)
        throw draft.unsupported(
          ad.origin(name),
          `cannot resolve \`${uri}\``,
          'use `lfn:/VOLUME/PATH`, for example `lfn:/home/data/events.dat`',
        )
      draft.fetch(fileNameOf(url), url, ad.origin(name))
    }
}

/** Collects file names from a string, a list, or the `InputData` attributes in `DataRequirements`. */
function namesIn(value: Value): readonly string[] {
  if (isList(value)) return value.flatMap(namesIn)
  if (value instanceof Ad) return namesIn(evaluateAttribute(value, 'InputData'))
  return typeof value === 'string' ? [value] : []
}

/** Reads the volume directory that receives the OutputSandbox. Each element of a parametric job gets a subdirectory. */
export function readDestination(ad: JobAd, { draft, parameters }: Context): void {
  const uri = ad.text('OutputSandboxBaseDestURI')
  // In CREAM, `gsiftp://localhost` keeps the output for the user to fetch, which is roost's default.
  if (uri === undefined || /^gsiftp:\/\/localhost\/?$/i.test(uri)) return
  const origin = ad.origin('OutputSandboxBaseDestURI')
  const url = /^https?:/i.test(uri) ? undefined : fetchedUrl(uri)
  if (url === undefined)
    throw draft.unsupported(
      origin,
      'output can only be sent to a volume',
      'name a volume directory such as `lfn:/home/results/a`, or remove the attribute and use `roost get`',
    )
  draft.set(['stage', 'to'], parameters === Parameters.NONE ? url : `${url.replace(/\/+$/, '')}/{element}`, origin)
}
