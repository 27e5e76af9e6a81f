import { createReadStream, existsSync } from 'node:fs'
import { writeFileAtomicSync } from '../../../lib/common/disk/index.ts'
import { EntryList, jsonPieces, type ResultEntries, type ResultEntry } from '../../data/results/index.ts'

/**
 * A unit's stored list of results is one JSON array. A line ends only after a whole entry, so the list can be read a
 * line at a time. A list that is one long line is valid too.
 */

export function writeResultsFile(file: string, entries: Iterable<ResultEntry>): void {
  function* lines(): Generator<string, void, void> {
    let start = '['
    for (const piece of jsonPieces(entries)) {
      yield start + piece
      start = '\n'
    }
    yield start === '[' ? '[]' : ']'
  }
  writeFileAtomicSync(file, lines(), { sync: false })
}

/** Reads a list, if the file exists. Throws if it is damaged. */
export async function readResultsFile(file: string): Promise<ResultEntries | undefined> {
  if (!existsSync(file)) return undefined
  const entries = new EntryList()
  // A line starts with the array's bracket or a comma.
  const parse = (line: string): ResultEntry[] => JSON.parse(`[${line.slice(1)}`) as ResultEntry[]
  let rest = ''
  for await (const chunk of createReadStream(file, 'utf8') as AsyncIterable<string>) {
    const lines = chunk.split('\n')
    lines[0] = rest + lines[0]!
    rest = lines.pop()!
    for (const line of lines) await entries.pushAll(parse(`${line}]`))
  }
  return entries.pushAll(parse(rest))
}
