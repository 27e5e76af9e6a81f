import { expect, test } from 'vitest'
import { LATER_COMMANDS } from '../../node/cli/plugin-commands.ts'
import { builtInPlugins } from '../../node/main.ts'
import { readRecording, removedEntries } from './recording.ts'
import { CURRENT } from './release.ts'
import { STATIC_SURFACE } from './static-surface.ts'
import { listTypeEdges, removedTypePaths } from './type-graph.ts'
import { readBatch } from '../../aem/service/batch-back-end.ts'

test.each(Object.entries(STATIC_SURFACE))('keeps every released entry of %s', async (name, list) => {
  expect(removedEntries(name, await list(CURRENT))).toEqual([])
})

test("every command added since the release gives way to a package's command of that name", async () => {
  const wordsOf = (entries: string[]) =>
    new Set(entries.flatMap((entry) => /^roost ([a-z][\w-]*)/.exec(entry)?.[1] ?? []))
  const released = wordsOf(readRecording('commands'))
  const added = [...wordsOf(await STATIC_SURFACE['commands']!(CURRENT))].filter((word) => !released.has(word))
  expect(added.sort()).toEqual([...LATER_COMMANDS].sort())
})

// The release read these keys ad hoc, so there is no list to record them from.
test.each([
  ['aem', 'batch checkpoints copies cores disk images keep lease mail memoryBytes preempt users'],
  ['xfs', 'http port store'],
])('keeps the released settings of the plugin %s', async (name, keys) => {
  expect((await builtInPlugins[name]!()).settings).toEqual(expect.arrayContaining(keys.split(' ')))
})

test('keeps the released exports and every member that they lead to', () => {
  expect(removedTypePaths(readRecording('exports'), listTypeEdges(CURRENT))).toEqual([])
})

test('still exports the released values of roost-grid/client at run time', async () => {
  const names = readRecording('exports').flatMap((edge) => /roost-grid\/client value (\w+)/.exec(edge)?.[1] ?? [])
  expect(names).toContain('connect')
  expect(Object.keys(await import('../../client.ts'))).toEqual(expect.arrayContaining(names))
})

test.each(['slurm', 'gridengine', 'pbs', 'torque', 'lsf', 'loadleveler', 'htcondor'])(
  'reads every released setting of the batch system %s',
  (system) => {
    const batch = { system, partition: 'short', account: 'lab', directory: '/shared/roost', options: ['-q'] }
    expect(readBatch(batch)).toMatchObject(batch)
  },
)
