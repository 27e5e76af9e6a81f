import { expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { z } from 'zod'
import { parseJobTexts } from '../../aem/description/index.ts'
import { readDescription } from '../../aem/protocol/index.ts'
import { asRoostError } from '../../overlay/index.ts'
import { jobExamples, readPage } from '../../scripts/docs/pages.ts'
import { jobSchema } from '../../scripts/job-schema.ts'
import { caseFiles, readCase } from '../aem/description/cases.ts'

const schema = JSON.parse(readPage('job.schema.json'))
const checked = z.fromJSONSchema(schema)
const fits = (value: unknown): boolean => checked.safeParse(value).success

test('docs/job.schema.json matches its source (update it with `npm run docs`)', () => {
  expect(schema).toEqual(JSON.parse(JSON.stringify(jobSchema)))
})

test('the schema has exactly the fields that the parser accepts, at every level', () => {
  /** Returns the known fields that the parser lists when it rejects an unknown one. */
  const readIn = (description: object): string[] => {
    try {
      readDescription(description)
      return []
    } catch (thrown) {
      return asRoostError(thrown).hint.replace('valid fields: ', '').split(', ').toSorted()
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

test('the job file reference has a row for every field', () => {
  const firstColumn = readPage('reference/job-file.md')
    .match(/^\|[^|]+/gm)
    ?.join('')
  for (const field of Object.keys(schema.definitions.job.properties))
    expect(firstColumn).toMatch(new RegExp(`\`${field}[.\`]`))
})

test('the parser accepts every job file in the manual', () => {
  for (const text of jobExamples()) expect(() => parseJobTexts(text, 'job.yaml'), text).not.toThrow()
})

test('the schema accepts every job in the manual and every job converted from JDL or JSDL', () => {
  const shown = jobExamples().flatMap((text) => parseAllDocuments(text).map((one) => one.toJS()))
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
])('the schema rejects %j', (fault) => {
  const job = { run: 'true', ...fault }
  expect([fits(job), fits({ jobs: [job] })]).toEqual([false, false])
})
