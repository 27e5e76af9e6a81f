import { Ad, isList, type Expression } from '../../../overlay/index.ts'
import type { Draft } from '../draft.ts'
import { JobAd, type JdlSource } from './job-ad.ts'

/** A job in a collection or DAG. */
export interface Node {
  /** The name used in dependencies. Always set in a DAG. */
  readonly name?: string
  readonly ad: Ad
  /** The names of the jobs that this one depends on. */
  readonly after: readonly string[]
}

/** Reads `Nodes`: a list of ads or an ad of named ads. Each is a job or holds one in `description`. */
export function readNodes(ad: JobAd, draft: Draft, source: JdlSource): readonly Node[] {
  const origin = ad.origin('Nodes')
  const nodes = ad.value('Nodes')
  if (isList(nodes)) {
    const ads = nodes.filter((node) => node instanceof Ad)
    if (ads.length === 0 || ads.length < nodes.length) throw draft.fault(origin, 'expected a list of jobs in brackets')
    return ads.map((node) => ({ ad: described(new JobAd(node, { draft, source })) ?? node, after: [] }))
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
      ad: job,
      after: dependencies.filter(({ later }) => later.has(name)).flatMap(({ earlier }) => [...earlier]),
    }
  })

  function described(node: JobAd): Ad | undefined {
    if (node.has('File'))
      throw draft.unsupported(
        node.origin('File'),
        'including other files is not supported',
        'put the job here, in a `description` attribute',
      )
    const description = node.value('Description')
    return description instanceof Ad ? description : undefined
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
