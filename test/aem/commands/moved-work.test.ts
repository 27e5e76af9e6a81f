import { expect, test } from 'vitest'
import { warnIfWorkStaysBehind } from '../../../aem/commands/interactive/moved-work.ts'
import { readDescription, type JobFields } from '../../../aem/protocol/index.ts'
import type { Job } from '../../../aem/service/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'

function warningsFor(fields: JobFields): string[] {
  const warnings: string[] = []
  const output = { progress: (text: string) => void warnings.push(text) } as unknown as CommandContext['output']
  const description = readDescription({ run: './serve', ...fields })
  warnIfWorkStaysBehind(output, { id: 'a'.repeat(26), attempt: 2, description } as unknown as Job)
  return warnings
}

test('a person who enters a job learns how to fetch the files that a move would leave behind', () => {
  expect(warningsFor({})).toEqual([expect.stringContaining('`roost get aaaaaaaaaa --attempt 2`')])
})

test.each([{ resume: true }, { run: 'sleep infinity' }, { checkpoint: true }, { interactive: { input: true } }])(
  'there is no warning for %j, whose files stay with the job',
  (fields) => expect(warningsFor(fields)).toEqual([]),
)

test('the home of a job in a copy of a folder moves with its files, but not with a checkpoint', () => {
  expect(warningsFor({ run: 'sleep 8h', stage: { here: true } })).toEqual([])
  expect(warningsFor({ checkpoint: true, stage: { here: true } })).toEqual([expect.stringContaining('$HOME')])
})
