import { exitCodeOf, parseUnitId, type UsageRecord } from '../protocol/index.ts'
import { wallMsOf } from './totals.ts'

/**
 * The CSV columns. Values are in seconds and bytes, times are ISO 8601, and an unmeasured value is empty. The `home`
 * column holds the submit node.
 */
const COLUMNS: Readonly<Record<string, (record: UsageRecord) => string | number | undefined>> = {
  job: ({ unitId }) => parseUnitId(unitId)!.jobId,
  attempt: ({ unitId }) => parseUnitId(unitId)!.attempt,
  unit: ({ unitId }) => parseUnitId(unitId)!.index,
  name: ({ name }) => name,
  user: ({ owner }) => owner,
  node: ({ node }) => node,
  home: ({ home }) => home,
  started: ({ startedAtMs }) => new Date(startedAtMs).toISOString(),
  ended: ({ endedAtMs }) => new Date(endedAtMs).toISOString(),
  exit: ({ exit }) => exitCodeOf({ state: 'exited', exit }),
  end: ({ exit }) => exit.kind,
  cores: ({ cores }) => cores,
  wall_s: (record) => seconds(wallMsOf(record)),
  user_s: ({ usage }) => seconds(usage.userMs),
  system_s: ({ usage }) => seconds(usage.systemMs),
  memory_bytes: ({ usage }) => usage.memoryBytes,
  read_bytes: ({ usage }) => usage.readBytes,
  written_bytes: ({ usage }) => usage.writtenBytes,
  processes: ({ usage }) => usage.processesCount,
  gpus: ({ milliGpus = 0 }) => milliGpus / 1_000,
}

/** The CSV header line (RFC 4180). */
export const CSV_HEAD = `${Object.keys(COLUMNS).join(',')}\r\n`

export function recordToCsv(record: UsageRecord): string {
  const cells = Object.values(COLUMNS).map((read) => cell(String(read(record) ?? '')))
  return `${cells.join(',')}\r\n`
}

function seconds(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : ms / 1_000
}

/**
 * Quotes a cell. Text that starts with one of `=+-@` gets an apostrophe, so that spreadsheets do not run it as a
 * formula.
 */
function cell(text: string): string {
  const literal = /^[=+@-]/.test(text) ? `'${text}` : text
  return /[",\r\n]/.test(literal) ? `"${literal.replaceAll('"', '""')}"` : literal
}
