import { expect, test } from 'vitest'
import { writeHistory } from '../../../../aem/commands/history.ts'
import { warnOfLikelyCauses } from '../../../../aem/commands/results/likely-causes.ts'
import { folderWith } from '../../data/folders/fixture.ts'

test.each([
  { exitCode: 1, errors: 'cannot open the data', blamed: ['build/', 'scr'] },
  { exitCode: 127, errors: 'sh: 1: Rscript: not found', blamed: [] },
  { exitCode: 127, errors: 'bash: ./scr/tool: No such file or directory', blamed: ['scr'] },
  { exitCode: 127, errors: 'sh: 1: build/fit: not found', blamed: ['build/'] },
  { exitCode: 127, errors: '', blamed: ['build/', 'scr'] },
])('exit $exitCode with $errors blames $blamed', ({ blamed, ...end }) => {
  const notes: string[] = []
  const context = { stateDir: folderWith({}), output: { progress: (text: string) => notes.push(text) } }
  writeHistory(context, 'job.left-out', { directories: ['build/'], credentials: [], links: ['scr'] })
  warnOfLikelyCauses(context as never, 'job', 'failed', end)
  expect(notes.map((note) => /\): (.*?);/.exec(note)?.[1])).toEqual(blamed)
})
