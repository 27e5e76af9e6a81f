import type { Writable } from 'node:stream'
import type { Output } from '../../overlay/contract/index.ts'
import { printable, printableJson } from '../../lib/terminal/index.ts'
import { Warnings } from './warnings.ts'
import { statusOf, StdoutFile } from './stdout-file.ts'
import { formatTable } from './table.ts'

/** How much of a long JSON list is buffered before it is written. */
const LIST_CHARS_MAX = 1_048_576

export interface Streams {
  readonly stdout: Writable
  readonly stderr: Writable
}

interface OutputOptions {
  readonly json: boolean
  readonly verbose?: boolean
  /** Returns whether a note on a topic is worth printing. Default: always. */
  readonly isNews?: (topic: string) => boolean
}

/**
 * Creates a command's output: results go to stdout and everything else to stderr. With `--json`, stdout has only JSON
 * and nothing is written to stderr; warnings are added to `warnings` instead.
 */
export function createOutput(
  { stdout, stderr }: Streams,
  { json, verbose = false, isNews = () => true }: OutputOptions,
  warnings = new Warnings(),
): Output {
  const printed = async (): Promise<void> => {
    if (stdout.writableNeedDrain) await new Promise((resolve) => stdout.once('drain', resolve))
  }
  let file: StdoutFile | undefined
  let hasAuthors = false
  const send = (stream: Writable, data: string | Uint8Array, author?: object): void => {
    if (author && !hasAuthors) {
      hasAuthors = true
      file = StdoutFile.of(stdout, stderr)
    }
    file?.count(stream, Buffer.byteLength(data), author)
    stream.write(data)
  }
  const note = (text: string): void => send(stderr, `${printable(text)}\n`)
  let lastWarning: string | undefined
  return {
    json,
    get isDisplay() {
      return statusOf(stdout)?.isCharacterDevice() === true
    },
    printed,
    async list(field, items) {
      let text = `{\n  ${printableJson(field)}: [`
      let separator = ''
      for await (const item of items) {
        text += separator + `\n${printableJson(item, 2)}`.replaceAll('\n', '\n    ')
        separator = ','
        if (text.length < LIST_CHARS_MAX) continue
        send(stdout, text)
        text = ''
        await printed()
      }
      send(stdout, `${text}${separator && '\n  '}]\n}\n`)
    },
    document(value) {
      if (json) send(stdout, `${printableJson(value, 2)}\n`)
    },
    record(value) {
      if (json) send(stdout, `${printableJson(value)}\n`)
    },
    line(text) {
      if (!json) send(stdout, `${printable(text)}\n`)
    },
    table(rows, columns, options) {
      if (json) return
      const text = `${formatTable(rows, columns)}\n`
      send(stdout, options?.isContinued ? text.slice(text.indexOf('\n') + 1) : text)
    },
    write(stream, bytes, author) {
      if (!json) send(stream === 'stdout' ? stdout : stderr, bytes, author)
    },
    erase: (author) => file?.erase(author) === true,
    progress(text, level, topic) {
      if (text === lastWarning) return
      if (level === 'warning') lastWarning = text
      if (json || warnings.isQuiet) {
        if (level === 'warning') warnings.add(text)
      } else if (topic === undefined || verbose || isNews(topic)) note(text)
    },
    detail(text) {
      if (verbose && !json && !warnings.isQuiet) note(text)
    },
    setQuiet(isQuiet) {
      if (json) return
      warnings.isQuiet = isQuiet
      for (const text of warnings.list()) note(text)
      warnings.clear()
    },
    isQuiet: () => warnings.isQuiet,
  }
}
