import type { EventEmitter } from 'node:events'
import type { Command } from 'commander'
import type { Output } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { csvRecord } from './csv.ts'
import { printableJson, writeExport } from './printable.ts'

export interface FormatFlags {
  readonly format?: string | undefined
  readonly csv?: boolean | undefined
}

/** Adds a hidden flag, such as `--user <id>`, whose value goes to the documented flag `name`. */
export function withFlagAlias(command: Command, flags: string, name: string): Command {
  const alias = command.createOption(flags).hideHelp()
  // Commander's types omit its base class.
  const emitter = command as unknown as EventEmitter
  return command.addOption(alias).on(`option:${alias.name()}`, (value: string) => emitter.emit(`option:${name}`, value))
}

/** Returns the format that `--format`, `--csv` and `--json` select. Throws `USAGE` if they disagree. */
export function chooseFormat(
  { json }: Pick<Output, 'json'>,
  { format, csv }: FormatFlags,
  others: readonly string[] = [],
): string {
  const chosen = [...new Set([format ?? [], csv ? 'csv' : [], json ? 'json' : []].flat())]
  const [first = 'table'] = chosen
  if (chosen.length <= 1 && ['table', 'csv', 'json', ...others].includes(first)) return first
  throw new RoostError('USAGE', `cannot print as ${chosen.join(' and ')}`, {
    hint: `choose one of ${['table', ...others].join(', ')}, csv and json`,
  })
}

/** Returns an output that prints a command's table as CSV, or its document as JSON. Other lines go to stderr. */
export function outputAs(output: Output, format: string): Output {
  if (output.json || format === 'table') return output
  const rest: Output = { ...output, line: (text) => output.progress(text), table: () => {} }
  if (format === 'json') return { ...rest, document: (value) => output.line(printableJson(value, 2)) }
  return {
    ...rest,
    table(rows, columns) {
      const records = [columns, ...rows.map((row) => columns.map((column) => row[column]))]
      writeExport(output, records.map(csvRecord).join(''))
    },
  }
}
