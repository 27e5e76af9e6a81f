import type { Host, Table } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { LocalHistory } from '../history/index.ts'
import { PublishedTables } from './published/index.ts'
import { ScanServer } from './scan/index.ts'
import { applicationsTable, linksTable, metricsTable, nodesTable, nodeStatesTable } from './tables/index.ts'

export interface LocalTables {
  readonly builtIn: readonly Table[]
  readonly published: PublishedTables
  readonly server: ScanServer
}

/** Opens this node's side of SQL. `path` is the database of published rows. */
export function openLocalTables(host: Host, history: LocalHistory, path: string): LocalTables {
  const published = new PublishedTables({
    path,
    wallMs: () => host.runtime.wallMs,
    node: () => ({ node: host.nodes.get(host.self)?.name ?? '', node_id: host.self }),
    memberName: (id) => host.trust.members?.get(id)?.name ?? id,
  })
  const supplied = ['roost.job-tables', 'roost.file-tables'].flatMap(
    (name) => host.service<readonly Table[] | undefined>(name) ?? [],
  )
  const builtIn = [
    nodesTable(host),
    metricsTable(host, history),
    ...supplied,
    applicationsTable(host),
    linksTable(host),
    nodeStatesTable(host),
    published.catalog,
  ]
  const server = new ScanServer((name, from) => {
    const table = builtIn.find((one) => one.name === name) ?? published.table(name)
    if (from !== host.self && (host.isClient || table?.isGridWide))
      throw new RoostError('DENIED', `it does not serve ${name} to other nodes`)
    return table
  })
  return { builtIn, published, server }
}
