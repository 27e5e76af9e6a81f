import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { beforeEach, expect, test } from 'vitest'
import { prepareStreams, redirections } from '../../../../aem/description/shell.ts'
import { contentsOf } from '../../../../aem/execution/results/changes.ts'
import {
  recordBaseline,
  redirectVariables,
  restoreBaseline,
  sealResults,
  UnitLog,
  withBaselineInside,
} from '../../../../aem/execution/results/index.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import type { UnitOrder } from '../../../../aem/protocol/index.ts'
import { temporaryDirectory } from '../fixture.ts'
import { writeTree } from '../layout.ts'

let unit: UnitDirectory

beforeEach(() => {
  unit = new UnitDirectory(temporaryDirectory())
  mkdirSync(unit.work)
})

const changesOf = async (directory: UnitDirectory): Promise<string[]> =>
  [...(await sealResults(directory))].map(({ type, name }) => `${type} ${name}`)

test('a name that is not UTF-8 is an error only if the unit wrote the file', async () => {
  const write = (name: string): void => writeFileSync(Buffer.from(`${unit.work}/${name}`, 'latin1'), '')
  write('entrée')
  await recordBaseline(unit)
  write('résultat')
  expect(await changesOf(unit)).toEqual(['skipped r\uFFFDsultat'])
})

test('a sandbox that moves through a checkpoint still tells inputs from results', async () => {
  writeTree(unit.work, { input: '' })
  utimesSync(join(unit.work, 'input'), 1e9, 1e9)
  await recordBaseline(unit)
  writeTree(unit.work, { early: '' })
  const moved = new UnitDirectory(temporaryDirectory())
  await withBaselineInside(unit, async () =>
    cpSync(unit.work, moved.work, { recursive: true, preserveTimestamps: true }),
  )
  await restoreBaseline(moved)
  expect([await changesOf(unit), await changesOf(moved)]).toEqual([['file early'], ['file early']])
})

test("a log includes its output file, which must be in an isolated unit's sandbox", async () => {
  const streams = { output: ['100% $x\n.out'] }
  const order = { run: `echo before; ${prepareStreams(streams)}echo inside${redirections(streams)}; echo after` }
  const { stdout } = spawnSync('/bin/sh', ['-c', order.run], { cwd: unit.work, env: redirectVariables(order) })
  writeFileSync(unit.stream('stdout'), stdout)
  mkdirSync(unit.view)
  const read = (from: number): Promise<string> => {
    const log = new UnitLog(order as UnitOrder, unit, 'stdout')
    return text(log.read(from)).finally(() => log.close())
  }
  expect([await read(0), await read(9)]).toEqual(['before\ninside\nafter\n', 'side\nafter\n'])

  writeTree(unit.path, { private: 'sesame' })
  rmSync(join(unit.work, ...streams.output))
  symlinkSync('../private', join(unit.work, ...streams.output))
  expect(await read(0)).toMatch(/^before\nroost: stdout went to .*not a regular file in the sandbox\nafter\n$/s)
})

test('does not list a directory that has become a link since it was found', async () => {
  writeTree(unit.path, { 'outside/.cache/private': '', 'work/é/.cache/own': '' })
  symlinkSync('../outside', join(unit.work, 'moved'))
  expect(await contentsOf(unit.work, 'é/.cache')).toMatchObject([{ type: 'file', name: 'é/.cache/own' }])
  expect(await contentsOf(unit.work, 'moved/.cache')).toMatchObject([{ type: 'skipped', name: 'moved/.cache' }])
})
