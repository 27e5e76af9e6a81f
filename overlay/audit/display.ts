import { shellWord } from '../error/index.ts'

/** The longest interval between two nodes' records of one request. */
const FORWARD_MS_MAX = 10_000

interface Named {
  readonly id: string
  readonly name: string
}

/** An audit record as the API returns it. */
interface NamedRecord {
  readonly atMs: number
  readonly action: string
  readonly result: string
  readonly object?: string | undefined
  readonly detail?: string | undefined
  readonly member?: Named | undefined
  readonly from?: Named | undefined
  readonly node?: Named | undefined
}

/** Combines a daemon's record of a request with the matching record of the node to which it forwarded the request. */
export function mergeForwarded<Row extends NamedRecord>(records: readonly Row[]): (Row & { nodes: string[] })[] {
  const rows = new Set(records.map((record) => ({ ...record, nodes: record.node ? [record.node.name] : [] })))
  const alike = Map.groupBy(rows, ({ member, action, object, result, from, detail }) =>
    JSON.stringify([member?.id, action, object, result, from?.id, detail]),
  )
  for (const group of alike.values()) {
    const received = group.filter(({ node, from }) => node && node.id !== from?.id)
    for (const sent of group.filter(({ node, from }) => node && node.id === from?.id)) {
      const match = received.find((row) => rows.has(row) && Math.abs(row.atMs - sent.atMs) <= FORWARD_MS_MAX)
      if (!match) continue
      sent.nodes.push(...match.nodes)
      rows.delete(match)
    }
  }
  return [...rows]
}

/** Formats a recorded command line with shell quoting. */
export function auditCommandText(args: readonly string[]): string {
  const quoted = args.map(shellWord)
  return ['roost', ...quoted].join(' ')
}
