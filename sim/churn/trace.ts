import { malformed, parseCsv, parseRows, refuseTotals } from '../population/index.ts'

/** An interval during which a node is up, in milliseconds since the start of the trace. */
export interface Session {
  readonly startMs: number
  readonly endMs: number
}

/** A session as written in a file. */
interface Entry {
  readonly line: number
  readonly node: string
  readonly start: string
  readonly end: string
}

/** The required columns with their other names, which include those of the Failure Trace Archive. */
const COLUMNS = {
  node: /^(node|host|machine|peer)_?(id|name)?$/,
  start_s: /^(event_)?start_?(time|s)?$/,
  end_s: /^(event_)?(end|stop)_?(time|s)?$/,
}
/** Numbers from here on are Unix times in a finer unit than seconds, in which this would be the year 5138. */
const UNIX_MS_MIN = 1e11
const TRACE_MS_MAX = 100 * 365.25 * 86_400_000
const ISO_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|UTC|[-+]\d\d(?::?\d\d)?)?)?$/

/**
 * Parses an availability trace, and returns each node's sessions in time order. Time 0 is `offsetMs` after the earliest
 * start. Adjoining sessions are merged. Throws `USAGE` with file and line for an invalid time, a session that ends
 * before it starts, or overlapping sessions of one node.
 */
export function readTrace(text: string, file: string, offsetMs = 0, warn?: (text: string) => void): Session[][] {
  const entries = /\.avt$/i.test(file) ? avtEntries(text, file) : tableEntries(text, file, warn)
  const all = entries.map(({ line, node, start, end }) => {
    if (node === '') throw malformed(file, line, 'the node has no name')
    const [startMs, endMs] = [readTimeMs(start, file, line), end === '' ? Infinity : readTimeMs(end, file, line)]
    if (endMs < startMs) throw malformed(file, line, `the session's end (${end}) must be after its start (${start})`)
    return { line, node, startMs, endMs }
  })
  const lookalike = findLookalike(entries)
  if (lookalike !== undefined) warn?.(`${file}, ${lookalike}`)
  if (all.some(({ startMs }) => startMs % 1_000 !== 0) && all.every(({ startMs }) => isSpreadsheetDay(startMs / 1_000)))
    warn?.(
      `The times in ${file} are read as seconds. If they are a spreadsheet's day numbers, export them as ISO 8601.`,
    )
  // A prober records a node that answered only once as a session without length.
  const lasting = all.filter(({ startMs, endMs }) => endMs > startMs)
  if (lasting.length < all.length)
    warn?.(`${file}: left out ${all.length - lasting.length} of ${all.length} sessions, which end when they start.`)
  const zeroMs = offsetMs + lasting.reduce((first, { startMs }) => Math.min(first, startMs), Infinity)
  const nodes = [...Map.groupBy(lasting, ({ node }) => node)].map(([node, sessions]) => {
    const shifted: Session[] = []
    sessions.sort((one, other) => one.startMs - other.startMs)
    for (const [index, { startMs, endMs, line }] of sessions.entries()) {
      const before = sessions[index - 1]
      if (before && startMs < before.endMs)
        throw malformed(file, line, `this session of ${node} overlaps the one on line ${before.line}`)
      if (startMs - zeroMs > TRACE_MS_MAX)
        throw malformed(file, line, 'this session starts over 100 years after the first')
      if (endMs <= zeroMs) continue
      // A poller writes a row per interval, so a node whose rows adjoin was never down.
      const continued = before?.endMs === startMs ? shifted.pop() : undefined
      shifted.push({ startMs: continued?.startMs ?? Math.max(0, startMs - zeroMs), endMs: endMs - zeroMs })
    }
    return shifted
  })
  const active = nodes.filter((sessions) => sessions.length > 0)
  if (active.length === 0)
    throw malformed(file, 1, `there is no session${offsetMs > 0 ? ' after the chosen start' : ''}`)
  return active
}

/** Returns whether a spreadsheet would show this number as a date from 1995 to 2050. */
function isSpreadsheetDay(value: number): boolean {
  return value >= 34_700 && value < 55_154
}

/** Describes the first name that may be another spelling of an earlier one. Ids can be case-sensitive, so both stay. */
function findLookalike(entries: readonly Entry[]): string | undefined {
  const spellings = new Map<string, string>()
  for (const { node, line } of entries) {
    const key = node.normalize('NFKC').toLowerCase().replace(/\.$/, '')
    const earlier = spellings.get(key) ?? node
    if (earlier !== node)
      return `line ${line}: "${node}" and "${earlier}" are spelled differently, so they count as two nodes.`
    spellings.set(key, node)
  }
  return undefined
}

/** Reads a table with a row per session. Rows whose `event_type` is 0 describe downtime, and are skipped. */
function tableEntries(text: string, file: string, warn?: (text: string) => void): Entry[] {
  const { header, headerLine, rows, warnings } = parseCsv(normalizeTable(text), file)
  const names = header.map((name) => name.toLowerCase().replaceAll(/[ -]/g, '_'))
  const places = Object.entries(COLUMNS).map(([name, pattern]) => {
    const place = names.includes(name) ? names.indexOf(name) : names.findIndex((one) => pattern.test(one))
    if (place < 0)
      throw malformed(
        file,
        headerLine,
        `there is no column "${name}"; a trace needs ${Object.keys(COLUMNS).join(', ')}`,
      )
    return place
  })
  const type = names.indexOf('event_type')
  const ignored = header.filter((_, place) => place !== type && !places.includes(place))
  for (const warning of warnings) warn?.(warning)
  if (ignored.length > 0) warn?.(`${file}: these columns were ignored: ${ignored.join(', ')}.`)
  const filled = rows.filter(({ cells }) => cells.some(Boolean))
  refuseTotals(filled, file)
  return filled
    .filter(({ cells }) => cells[type] !== '0')
    .map(({ line, cells }) => {
      if (type >= 0 && cells[type] !== '1')
        throw malformed(file, line, `the event_type "${cells[type]}" is neither 1 (up) nor 0 (down)`)
      const [node, start, end] = places.map((place) => cells[place]!) as [string, string, string]
      return { line, node, start, end }
    })
}

/** Uncomments the header, and converts columns that are aligned with spaces, as in the Failure Trace Archive, to tabs. */
function normalizeTable(text: string): string {
  const words = /^#?([\w ]+)\r?\n/.exec(text)?.[1]?.toLowerCase().split(' ') ?? []
  const isAligned = Object.values(COLUMNS).every((pattern) => words.some((word) => pattern.test(word)))
  const table = isAligned ? text.replaceAll(/.+/g, (line) => line.trim().replaceAll(/\s+/g, '\t')) : text
  return table.replace(/^#[ \t]*(?=\w+\t)/, '')
}

/** Reads the AVT format, in which a line has a node, its number of sessions, and the start and end of each. */
function avtEntries(text: string, file: string): Entry[] {
  return parseRows(text.replaceAll('\t', ' '), file).flatMap(({ line, cells: [node = '', count = '', ...times] }) => {
    if (!/^\d+$/.test(count) || times.length !== 2 * Number(count))
      throw malformed(file, line, 'expected a node, its number of sessions, and a start and an end for each')
    return Array.from({ length: Number(count) }, (_, at) => ({
      line,
      node,
      start: times[2 * at]!,
      end: times[2 * at + 1]!,
    }))
  })
}

/** Parses seconds, a Unix time in any unit down to nanoseconds, or an ISO 8601 time, whose zone defaults to UTC. */
function readTimeMs(cell: string, file: string, line: number): number {
  if (/^\d{1,19}(\.\d+)?(e\+?[01]?\d)?$/i.test(cell)) {
    let time = Number(cell)
    if (time < UNIX_MS_MIN) return time * 1_000
    while (time >= 1_000 * UNIX_MS_MIN) time /= 1_000
    return time
  }
  const [, day, clock = '00:00', zone = 'Z'] = ISO_TIME.exec(cell) ?? []
  const timeMs = day
    ? Date.parse(`${day}T${clock}${zone.replace('UTC', 'Z').replace(/^[-+]\d\d$/, '$&:00')}`)
    : Number.NaN
  if (Number.isNaN(timeMs))
    throw malformed(
      file,
      line,
      `"${cell}" is not a time in seconds, a Unix time or a date such as 2026-03-01T08:00:00Z`,
    )
  return timeMs
}
