import { Ad, asRoostError, isList, type Expression } from '../../../overlay/index.ts'
import type { Draft, Origin } from '../draft.ts'
import type { ReadIncluded } from '../job-text.ts'
import { hasScheme } from '../uri.ts'
import { JobAd, readAd, type JdlSource } from './job-ad.ts'

/** A job in a collection or DAG. */
export interface Node {
  /** The name used in dependencies. Always set in a DAG. */
  readonly name?: string | undefined
  readonly ad: Ad
  readonly source: JdlSource
  /** The ad that supplies the job through `Description` or `File`, if any. */
  readonly wrapper?: JobAd
  /** The names of the jobs that this one depends on. */
  readonly after: readonly string[]
}

interface Context {
  readonly draft: Draft
  readonly source: JdlSource
  readonly include: ReadIncluded | undefined
}

/** Reads `Nodes`: a list of ads or an ad of named ads. Each is a job or has a `Description` or `File`. */
export function readNodes(ad: JobAd, { draft, source, include }: Context): readonly Node[] {
  const origin = ad.origin('Nodes')
  const nodes = ad.value('Nodes')
  if (isList(nodes)) {
    const ads = nodes.filter((node) => node instanceof Ad)
    if (ads.length === 0 || ads.length < nodes.length) throw draft.fault(origin, 'expected a list of jobs in brackets')
    return ads.map((node) => {
      const job = described(new JobAd(node, { draft, source }))
      return { ad: node, source, ...job, name: job?.wrapper?.text('NodeName'), after: [] }
    })
  }
  if (!(nodes instanceof Ad)) throw draft.fault(origin, 'expected jobs in brackets')
  const named = new JobAd(nodes, { draft, source })
  const names = [...nodes.entries].map((entry) => entry.name).filter((name) => name.toLowerCase() !== 'dependencies')
  if (names.length === 0) throw draft.fault(origin, 'expected at least one job')
  const dependencies = readDependencies(named.has('Dependencies') ? named : ad, draft, names)
  return names.map((name) => {
    const node = named.value(name)
    const job = node instanceof Ad ? described(new JobAd(node, { draft, source })) : undefined
    if (!job) throw draft.fault(named.origin(name), 'expected a `description` attribute with a job in brackets')
    return {
      name,
      ...job,
      after: dependencies.filter(({ later }) => later.has(name)).flatMap(({ earlier }) => [...earlier]),
    }
  })

  function described(wrapper: JobAd): Pick<Node, 'ad' | 'source' | 'wrapper'> | undefined {
    const description = wrapper.value('Description')
    if (description instanceof Ad) return { ad: description, source, wrapper }
    const path = wrapper.text('File')
    if (path === undefined) return undefined
    const included = readFile(path, wrapper.origin('File'), { draft, source, include })
    const job = readAd(included)
    if (job.lookup('nodes') !== undefined)
      throw draft.unsupported(wrapper.origin('File'), 'collections and DAGs cannot be nested')
    return { ad: job, source: included, wrapper }
  }
}

function readFile(path: string, origin: Origin, { draft, source, include }: Context): JdlSource {
  const hint = 'put the job here, in a `description` attribute'
  if (!include) throw draft.unsupported(origin, 'including other files is not supported here', hint)
  if (hasScheme(path) || path.startsWith('/') || path.split('/').includes('..'))
    throw draft.unsupported(origin, `\`${path}\` must be a relative path inside the job file's directory`, hint)
  try {
    return { ...include(path), offsets: source.offsets }
  } catch (thrown) {
    const { code, message } = asRoostError(thrown)
    throw draft.fault(origin, message, { code })
  }
}

/** Every job in `later` depends on every job in `earlier`. */
interface Dependency {
  readonly earlier: ReadonlySet<string>
  readonly later: ReadonlySet<string>
}

/** Reads `{ earlier, later }` pairs. Either side may be a list of names. */
function readDependencies(ad: JobAd, draft: Draft, names: readonly string[]): readonly Dependency[] {
  const origin = ad.origin('Dependencies')
  const known = new Map(names.map((name) => [name.toLowerCase(), name]))
  const nameOf = (expression: Expression): string => {
    if (expression.kind !== 'attribute') throw draft.fault(origin, 'expected the name of a job')
    const name = known.get(expression.name.toLowerCase())
    if (name === undefined) throw draft.fault(origin, `no job is named \`${expression.name}\``)
    return name
  }
  return ad.items('Dependencies').map((pair) => {
    if (pair.kind !== 'list' || pair.items.length !== 2)
      throw draft.fault(origin, 'expected pairs such as `{ first, second }`')
    const [earlier, later] = pair.items.map(
      (side) => new Set(side.kind === 'list' ? side.items.map(nameOf) : [nameOf(side)]),
    )
    return { earlier: earlier!, later: later! }
  })
}
