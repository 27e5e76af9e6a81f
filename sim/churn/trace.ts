import { malformed, parseCsv } from '../population/index.ts'

/** An interval during which a node is up, in milliseconds since the start of the trace. */
export interface Session {
  readonly startMs: number
  readonly endMs: number
}

const COLUMNS = ['node', 'start_s', 'end_s']

/**
 * Parses an availability trace: CSV with the columns `node`, `start_s` and `end_s`, in seconds since the start. Column
 * order is free and other columns are ignored. Returns each node's sessions in time order. Throws `USAGE` with file and
 * line for an invalid time, a session that ends before it starts, or overlapping sessions of one node.
 */
export function readTrace(text: string, file: string): Session[][] {
  const { header, headerLine, rows } = parseCsv(text, file)
  const places = COLUMNS.map((name) => {
    const place = header.indexOf(name)
    if (place < 0)
      throw malformed(file, headerLine, `there is no column "${name}"; a trace needs ${COLUMNS.join(', ')}`)
    return place
  })
  const nodes = new Map<string, (Session & { readonly line: number })[]>()
  for (const { line, cells } of rows) {
    const [node, start, end] = places.map((place) => cells[place]!) as [string, string, string]
    if (node === '') throw malformed(file, line, 'the node has no name')
    const [startMs, endMs] = [readSeconds(start, file, line), readSeconds(end, file, line)]
    if (endMs <= startMs) throw malformed(file, line, `the session's end (${end}) must be after its start (${start})`)
    const sessions = nodes.get(node) ?? []
    sessions.push({ startMs, endMs, line })
    nodes.set(node, sessions)
  }
  for (const [node, sessions] of nodes) {
    sessions.sort((one, other) => one.startMs - other.startMs)
    for (const [index, { startMs, line }] of sessions.entries())
      if (index > 0 && startMs < sessions[index - 1]!.endMs)
        throw malformed(file, line, `this session of ${node} overlaps the one on line ${sessions[index - 1]!.line}`)
  }
  return [...nodes.values()].map((sessions) => sessions.map(({ startMs, endMs }) => ({ startMs, endMs })))
}

function readSeconds(cell: string, file: string, line: number): number {
  const seconds = /^\d+(\.\d+)?$/.test(cell) ? Number(cell) : Number.NaN
  if (!(seconds < SECONDS_MAX)) throw malformed(file, line, `"${cell}" is not a time in seconds`)
  return seconds * 1_000
}

/** The largest time allowed in a trace: 100 years. */
const SECONDS_MAX = 3_155_760_000
