import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { OuterGroup } from '../../../../aem/execution/cgroup/index.ts'
import { temporaryDirectory } from '../fixture.ts'

test.each([
  ['/roost.slice/roost.service', 'roost.slice', '100', 5, undefined],
  ['/roost.slice/roost.service', 'roost.slice', '300', 300, undefined],
  ['/app.slice/roost-1.scope/roost-daemon', 'app.slice/roost-1.scope', '100', 5, expect.stringContaining('app.slice')],
  ['/', 'roost-units', '100', 5, undefined],
])('a daemon in %s changes the weight of %s from %s to %i, and back', async (own, outer, usual, low, problem) => {
  const top = temporaryDirectory()
  for (const group of ['', 'app.slice', outer]) {
    mkdirSync(join(top, group), { recursive: true })
    writeFileSync(join(top, group, 'cgroup.procs'), '')
    if (group) writeFileSync(join(top, group, 'cpu.weight'), '100')
  }
  const file = join(top, outer, 'cpu.weight')
  // Unlike the kernel's files, a plain one keeps the end of a longer value.
  writeFileSync(file, `  ${usual}`)
  const group = OuterGroup.find({ mounts: `1 0 0:1 / ${top} rw - cgroup2 none rw`, memberships: `0::${own}` })!
  await group.setLowered(true)
  expect(Number.parseInt(readFileSync(file, 'utf8'))).toBe(low)
  writeFileSync(file, String(low))
  await group.setLowered(false)
  expect(readFileSync(file, 'utf8')).toBe(usual)
  expect(group.problem).toEqual(problem)
})
