import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseJobTexts, type JobText, type ReadOptions } from '../../../aem/description/index.ts'
import { asRoostError, type RoostError } from '../../../overlay/index.ts'
import { CASES, HAS_CASES } from '../../support/cases.ts'

/** Lists the third-party job files in a folder of `../shared/cases` or `ROOST_CASES`, with their expected results. */
export function caseFiles(folder: string): { readonly file: string; readonly expected: string }[] {
  const index = join(folderOf(folder), 'INDEX.tsv')
  if (!HAS_CASES) return []
  const [, ...rows] = readFileSync(index, 'utf8').trim().split('\n')
  return rows.map((row) => {
    const columns = row.split('\t')
    return { file: columns[0]!, expected: columns.at(-1)! }
  })
}

/** Parses a case file and returns its jobs or the error. */
export function readCase(
  folder: string,
  file: string,
  options?: ReadOptions,
): { jobs: readonly JobText[]; error?: RoostError } {
  try {
    return { jobs: parseJobTexts(readFileSync(join(folderOf(folder), file), 'utf8'), file, undefined, options) }
  } catch (thrown) {
    return { jobs: [], error: asRoostError(thrown) }
  }
}

export function folderOf(folder: string): string {
  return join(CASES, folder)
}
