import type { Writable } from 'node:stream'
import type { Output } from '../../overlay/contract/index.ts'
import { printable } from '../../terminal/index.ts'
import type { Warnings } from './warnings.ts'
import { formatTable } from './table.ts'

export interface Streams {
  readonly stdout: Writable
  readonly stderr: Writable
}

/**
 * Creates a command's output: results go to stdout and everything else to stderr. With `--json`, stdout has only JSON
 * and nothing is written to stderr; warnings are added to `warnings` instead.
 */
export function createOutput(
  { stdout, stderr }: Streams,
  { json }: { readonly json: boolean },
  warnings?: Warnings,
): Output {
  return {
    json,
    document(value) {
      if (json) stdout.write(`${JSON.stringify(value, undefined, 2)}\n`)
    },
    record(value) {
      if (json) stdout.write(`${JSON.stringify(value)}\n`)
    },
    line(text) {
      if (!json) stdout.write(`${printable(text)}\n`)
    },
    table(rows, columns) {
      if (!json) stdout.write(`${formatTable(rows, columns)}\n`)
    },
    write(stream, bytes) {
      if (!json) (stream === 'stdout' ? stdout : stderr).write(bytes)
    },
    progress(text, level) {
      if (!json) stderr.write(`${printable(text)}\n`)
      else if (level === 'warning') warnings?.add(text)
    },
  }
}
