import { expect, test } from 'vitest'
import { withRuns } from '../../../aem/commands/own-runs.ts'
import type { JobList } from '../../../aem/service/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { folderWith } from '../data/folders/fixture.ts'

test("asks for a job's description until it has it, and again for another name or member", async () => {
  const asked: string[] = []
  const stateDir = folderWith({})
  let isUp = false
  const commandOf = async (owner: string, name: string): Promise<string | undefined> => {
    const context = {
      stateDir,
      signal: new AbortController().signal,
      node: async () => 'node',
      async sign(action: string) {
        if (action === 'job.list') return { signer: owner }
        throw new RoostError('NOT_MEMBER', 'this test needs no signature')
      },
      async fetch() {
        asked.push(`${owner} ${name}`)
        if (!isUp) throw new RoostError('CONNECTION_LOST', 'the controller is off')
        return Response.json({ description: { run: 'make', stage: {}, env: {} } })
      },
    } as unknown as CommandContext
    const list = { jobs: [{ id: 'a'.repeat(26), owner, name }] } as unknown as JobList
    return (await withRuns(context, list)).jobs[0]!.run?.command
  }
  expect(await commandOf('ada', 'one')).toBeUndefined()
  isUp = true
  for (const [owner, name] of ['ada one', 'ada one', 'ada two', 'ada two', 'bo two'].map((one) => one.split(' ')))
    expect(await commandOf(owner!, name!)).toBe('make')
  expect(asked).toEqual(['ada one', 'ada one', 'ada two', 'bo two'])
})
