// Regenerates the generated parts of the manual: npm run docs [-- --skip-tutorial]
// The tutorial runs on real daemons, and its ids differ in every run. --skip-tutorial leaves that page unchanged.
import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { jobSchema } from '../job-schema.ts'
import { cliReference } from './cli-reference.ts'
import { errorReference } from './error-reference.ts'
import { exportReference } from './export-reference.ts'
import { packageExports } from './package-exports.ts'
import { pagePath, readPage } from './pages.ts'
import { parseSteps, replaceOutput, runSteps } from './tutorial.ts'

const { values } = parseArgs({ options: { 'skip-tutorial': { type: 'boolean' } } })

// Help is wrapped to the terminal's width. Use the width that piped output gets, so that the page is reproducible.
process.stdout.columns = 80

writePage('job.schema.json', `${JSON.stringify(jobSchema, undefined, 2)}\n`)
writePage('reference/errors.md', errorReference())
writePage('reference/exports.md', exportReference(packageExports()))
writePage('reference/cli.md', await cliReference())
if (!values['skip-tutorial']) {
  const page = readPage('getting-started.md')
  writePage('getting-started.md', replaceOutput(page, runSteps(parseSteps(page))))
}

function writePage(name: string, text: string): void {
  writeFileSync(pagePath(name), text)
  console.log(`wrote docs/${name}`)
}
