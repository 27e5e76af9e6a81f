import { expect, test } from 'vitest'
import { versionsIn } from '../../../aem/commands/trace/web-history.ts'

/** Searches runs, newest first, each given as its folder and the contents of its results. */
function search(name: string, sha256: string | undefined, ...runs: [string, Record<string, string>][]) {
  const jobs = runs.map(([directory], at) => ({ id: String(at), run: { command: '', directory }, submittedAtMs: 0 }))
  const written = runs.map(([, files], at) => {
    const versions = Object.entries(files).map(([path, content]) => [path, { content, bytes: content.length }] as const)
    return [String(at), new Map(versions)] as const
  })
  const omissions: string[] = []
  return { versions: versionsIn(jobs, new Map(written), { name, sha256 }, omissions), omissions }
}

test('a version follows the last one with its path from the same folder', () => {
  const { versions } = search(
    'out',
    undefined,
    ['/a', { 'x/out': '2', layout: '9' }],
    ['/b', { 'x/out': '2' }],
    ['/a', { 'x/out': '1' }],
    ['/a', { 'x/out': '1' }],
  )
  expect(versions.map(({ previous }) => previous)).toEqual([
    { job: '2', isSame: false },
    undefined,
    { job: '3', isSame: true },
    undefined,
  ])
})

test('an empty file is recognised only under its own name', () => {
  const { versions } = search('log', '', ['/a', { lock: '', log: '' }])
  expect(versions).toMatchObject([{ name: 'log', isCopy: true }])
})

test("a cut list of an array's files starts with the copy, and says what it lacks", () => {
  const files = Object.fromEntries(Array.from({ length: 50 }, (_, at) => [`${at}/out`, `text ${at}`]))
  const { versions, omissions } = search('out', 'text 49', ['/a', files])
  expect(versions[0]).toMatchObject({ name: '49/out', isCopy: true })
  expect(omissions).toEqual([expect.stringContaining('30 more files')])
})
