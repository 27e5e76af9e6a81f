// Usage: node scripts/check-scripts.ts DIRECTORY [--notes]
// Reads every file under a directory as a job script, without submitting it, and reports those that roost refuses.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { decodeScript, parseJobTexts } from '../aem/description/index.ts'
import { asRoostError } from '../overlay/index.ts'

const { values, positionals } = parseArgs({ options: { notes: { type: 'boolean' } }, allowPositionals: true })
const files = readdirSync(positionals[0] ?? '.', { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile())
  .map(({ parentPath, name }) => join(parentPath, name))
let acceptedCount = 0
for (const file of files)
  try {
    const jobs = parseJobTexts(decodeScript(readFileSync(file)), file, undefined, { directory: process.cwd() })
    if (values.notes) for (const note of jobs.flatMap(({ notes }) => notes)) console.log(`note: ${note}`)
    acceptedCount++
  } catch (thrown) {
    console.log(`refused: ${asRoostError(thrown).message}`)
  }
console.log(`${acceptedCount} of ${files.length} scripts accepted`)
