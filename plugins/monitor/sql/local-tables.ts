import type { Host, Table, TableSchema } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { LocalHistory } from '../history/index.ts'
import { CATALOG, PublishedTables } from './published/index.ts'
import { ScanServer } from './scan/index.ts'
import { applicationsTable, linksTable, metricsTable, nodesTable, nodeStatesTable } from './tables/index.ts'

export interface LocalTables {
  readonly builtIn: readonly TableSchema[]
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
  ]
  /** Returns whose private rows a node may read. It speaks only for the members who use its daemon. */
  const readerOf = (from: PeerId, member: string | undefined): string | undefined => {
    if (from === host.self) return member ?? ''
    if (!member || !published.hasPrivateRows(member)) return undefined
    if (host.trust.members?.usesNode?.(member, from)) return member
    throw new RoostError('DENIED', 'it does not know yet that you use this machine')
  }
  const server = new ScanServer((name, from, member) => {
    const table = builtIn.find((one) => one.name === name) ?? published.table(name, readerOf(from, member))
    if (from !== host.self && (host.isClient || table?.isGridWide))
      throw new RoostError('DENIED', `it does not serve ${name} to other nodes`)
    const isProven = member !== undefined && (from === host.self || host.trust.members?.usesNode?.(member, from))
    return table && isProven ? { ...table, rows: (read) => table.rows({ ...read, reader: member }) } : table
  })
  return { builtIn: [...builtIn, CATALOG], published, server }
}
