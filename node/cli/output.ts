import type { Writable } from 'node:stream'
import type { Output } from '../../overlay/contract/index.ts'
import { printable, printableJson } from '../../lib/terminal/index.ts'
import type { Warnings } from './warnings.ts'
import { formatTable } from './table.ts'

/** How much of a long JSON list is buffered before it is written. */
const LIST_CHARS_MAX = 1_048_576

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
  const printed = async (): Promise<void> => {
    if (stdout.writableNeedDrain) await new Promise((resolve) => stdout.once('drain', resolve))
  }
  let lastWarning: string | undefined
  return {
    json,
    printed,
    async list(field, items) {
      let text = `{\n  ${printableJson(field)}: [`
      let separator = ''
      for await (const item of items) {
        text += separator + `\n${printableJson(item, 2)}`.replaceAll('\n', '\n    ')
        separator = ','
        if (text.length < LIST_CHARS_MAX) continue
        stdout.write(text)
        text = ''
        await printed()
      }
      stdout.write(`${text}${separator && '\n  '}]\n}\n`)
    },
    document(value) {
      if (json) stdout.write(`${printableJson(value, 2)}\n`)
    },
    record(value) {
      if (json) stdout.write(`${printableJson(value)}\n`)
    },
    line(text) {
      if (!json) stdout.write(`${printable(text)}\n`)
    },
    table(rows, columns, options) {
      if (json) return
      const text = `${formatTable(rows, columns)}\n`
      stdout.write(options?.isContinued ? text.slice(text.indexOf('\n') + 1) : text)
    },
    write(stream, bytes) {
      if (!json) (stream === 'stdout' ? stdout : stderr).write(bytes)
    },
    progress(text, level) {
      if (text === lastWarning) return
      if (level === 'warning') lastWarning = text
      if (!json) stderr.write(`${printable(text)}\n`)
      else if (level === 'warning') warnings?.add(text)
    },
  }
}
