import { open } from 'node:fs/promises'
import { resolve } from 'node:path'
import { decodeText, type CsvRow } from '../../lib/terminal/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { Each } from '../protocol/index.ts'
import { parseTable } from './item-table.ts'
import { unreadable } from './submission.ts'

/** Leaves room for other inputs in the request that submits the job. */
const FILE_BYTES_MAX = 4 * 1024 * 1024
/** Keeps an item well within Linux's limit for one argument or variable. */
const ITEM_CHARS_MAX = 32 * 1024
/** The first bytes of .xlsx, .ods and .numbers files, and those of .xls files. */
const WORKBOOK_SIGNATURES = ['504b0304', 'd0cf11e0']

/** Cells that are passed on unchanged, but are probably not what the user meant. */
const STRAY_SPACE = { pattern: /^[\s\u200B]|[\s\u200B]$/, problem: 'starts or ends with a space' }
const TABLE_DOUBTS = [
  STRAY_SPACE,
  { pattern: /^$/, problem: 'is an empty cell' },
  { pattern: /^(Grand )?Total:?$/, problem: 'may start a row of sums' },
  { pattern: /^[-+]?[\d.]*\d,\d[\d,.]*(e[-+]?\d+)?$/i, problem: 'looks like a number with a comma' },
  { pattern: /^#(N\/A|NAME\?|(REF|VALUE|NUM|DIV\/0)!)$/, problem: "is a spreadsheet's error value" },
]

/** The items of a job, as they are sent. */
export interface ItemList {
  readonly items: readonly string[]
  /** Set if the items are rows. */
  readonly columns?: readonly string[] | undefined
  /** Warnings about the file that they come from. */
  readonly notes?: readonly string[]
}

/** Reads a file of lines, commands or rows. `-` is standard input. */
export async function readItemFile(file: string, each: Each, directory: string): Promise<ItemList> {
  const label = file === '-' ? 'standard input' : file
  const bytes = await readStart(file, directory).catch(unreadable(label))
  const notes: string[] = []
  const text = decode(bytes, label)
  if (text.trim() === '') throw new RoostError('USAGE', `there is nothing to run: ${label} is empty`)
  const table = each.table === undefined ? undefined : parseTable(text, label, notes)
  const rows = table?.rows ?? (each.commands === undefined ? linesOf(text) : commandsOf(text, label, notes))
  if (rows.length === 0)
    throw new RoostError('USAGE', `there is nothing to run: ${label} has only ${table ? 'a header' : 'comments'}`)
  const long = rows.find(({ cells }) => cells.join('').length > ITEM_CHARS_MAX)
  if (long) throw refusal(`${label}:${long.line}: this line has more than ${ITEM_CHARS_MAX} characters`)
  for (const { pattern, problem } of table ? TABLE_DOUBTS : each.commands === undefined ? [STRAY_SPACE] : []) {
    const [first, ...others] = rows.filter(({ cells }) => cells.some((cell) => pattern.test(cell)))
    if (!first) continue
    const cell = JSON.stringify(first.cells.find((one) => pattern.test(one)))
    const more = others.length > 0 ? ` (and ${others.length} more)` : ''
    notes.push(`${label}:${first.line}${more}: ${cell} ${problem}; it is passed on unchanged`)
  }
  return {
    items: rows.map(({ cells }) => (table ? JSON.stringify(cells) : cells.join(''))),
    columns: table?.columns,
    notes,
  }
}

/** Returns a file's text with LF line endings. */
function decode(bytes: Buffer, label: string): string {
  if (WORKBOOK_SIGNATURES.includes(bytes.toString('hex', 0, 4)))
    throw refusal(`${label} is a workbook or an archive, not text`, 'save the sheet as "CSV UTF-8", and give that file')
  if (bytes.length > FILE_BYTES_MAX)
    throw refusal(`${label} is larger than ${FILE_BYTES_MAX} bytes`, 'split it over several jobs')
  return decodeText(bytes, label, 'FILE_UNREADABLE').replaceAll(/\r\n?/g, '\n')
}

function linesOf(text: string): CsvRow[] {
  return text.split('\n').flatMap((line, at) => (line.trim() === '' ? [] : { line: at + 1, cells: [line] }))
}

/** Skips comments, and keeps a line that ends with a backslash together with the next. */
function commandsOf(text: string, label: string, notes: string[]): CsvRow[] {
  if (/^#!(?!.*\b(ba)?sh\b)/.test(text))
    notes.push(`${label}:1: the #! line is ignored; bash runs each command separately`)
  const commands: { readonly line: number; readonly cells: string[] }[] = []
  let isContinued = false
  for (const [at, line] of text.split('\n').entries()) {
    if (isContinued) commands.at(-1)?.cells.push(`\n${line}`)
    else if (/^\s*(#|$)/.test(line)) continue
    else commands.push({ line: at + 1, cells: [line] })
    isContinued = /(?<!\\)(\\\\)*\\$/.test(line)
    if (/\\\s+$/.test(line)) notes.push(`${label}:${at + 1}: a space follows the backslash, so the command ends here`)
  }
  return commands
}

function refusal(message: string, hint = 'give a text file with one item on each line'): RoostError {
  return new RoostError('FILE_UNREADABLE', message, { hint })
}

/** Reads a file or a pipe, but not much further than the limit. */
async function readStart(file: string, directory: string): Promise<Buffer> {
  const stream: AsyncIterable<Buffer> =
    file === '-' ? process.stdin : (await open(resolve(directory, file))).createReadStream()
  const chunks: Buffer[] = []
  let bytesCount = 0
  for await (const chunk of stream) {
    chunks.push(chunk)
    if ((bytesCount += chunk.length) > FILE_BYTES_MAX) break
  }
  return Buffer.concat(chunks)
}
