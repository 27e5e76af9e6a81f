import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { z } from 'zod'
import { readDescription } from '../../aem/protocol/index.ts'
import { asRoostError } from '../../overlay/index.ts'
import { jobSchema } from '../../scripts/job-schema.ts'
import { caseFiles, readCase } from '../aem/description/cases.ts'

const page = (name: string): string => readFileSync(new URL(`../../docs/${name}`, import.meta.url), 'utf8')
const schema = JSON.parse(page('job.schema.json'))
const checked = z.fromJSONSchema(schema)
const fits = (value: unknown): boolean => checked.safeParse(value).success

test('docs/job.schema.json is what `node scripts/job-schema.ts --write` makes', () => {
  expect(schema).toEqual(JSON.parse(JSON.stringify(jobSchema)))
})

test('it has just the fields that are read, in each table', () => {
  /** As whoever writes another one is told. */
  const readIn = (description: object): string[] => {
    try {
      readDescription(description)
      return []
    } catch (thrown) {
      return asRoostError(thrown).hint.replace('known here: ', '').split(', ').toSorted()
    }
  }
  const unknown = { xxxxxxxxxxxxxxxx: 1 }
  const { properties } = schema.definitions.job
  expect(Object.keys(properties).toSorted()).toEqual(readIn(unknown))
  const tableIn = (kind: any): object | undefined => kind.properties ?? kind.anyOf?.map(tableIn).find(Boolean)
  for (const [name, kind] of Object.entries(properties)) {
    const table = tableIn(kind)
    const given = name === 'after' ? { job: 'a', ...unknown } : unknown
    if (table) expect([name, ...Object.keys(table).toSorted()]).toEqual([name, ...readIn({ [name]: given })])
  }
})

test('the jobs of the docs fit it, and all that other formats become', () => {
  const blocks = ['jobs.md', 'checkpoints.md', 'usage.md'].flatMap((name) => [
    ...page(name).matchAll(/```yaml\n(.*?)```/gs),
  ])
  const shown = blocks
    .flatMap(([, text]) => parseAllDocuments(text!).map((one) => one.toJS()))
    .filter((one) => !('plugins' in one))
  const converted = ['jdl', 'jsdl'].flatMap((folder) =>
    caseFiles(folder).flatMap(({ file }) => readCase(folder, file).jobs),
  )
  expect(shown.length).toBeGreaterThan(10)
  expect([...shown, ...converted.map(({ raw }) => raw)].filter((one) => !fits(one))).toEqual([])
})

test.each([
  { nodse: 4 },
  { nodes: 0 },
  { limits: { tiem: '2h' } },
  { after: [{ on: 'done' }] },
  { 'on-node-loss': 'x' },
])('%j does not', (fault) => {
  const job = { run: 'true', ...fault }
  expect([fits(job), fits({ jobs: [job] })]).toEqual([false, false])
})
