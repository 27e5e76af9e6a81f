import { readdirSync } from 'node:fs'
import { text as textOf } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { SandboxResults, UnitLog } from '../../../aem/execution/index.ts'
import { orderFor, run, startLauncher, text } from './fixture.ts'

test('merged elements stay readable across a restart, and are deleted with their holder', async () => {
  const commands = [
    'true',
    'true',
    'true',
    'echo printed',
    'echo data >a; ln -s "$PWD/a" b',
    String.raw`printf '\0%s\0%s\0%s\0' "$ROOST_REDIRECTS" "$PWD" log; echo redirected >log`,
  ]
  const idOf = (element: number): string => `${'a'.repeat(26)}_${element}.1.0`
  const first = startLauncher()
  for (const [element, command] of commands.entries()) {
    await run(first, orderFor(command, { unitId: idOf(element) }))
    first.launcher.unload(idOf(element))
    if (element > 0) expect(first.launcher.merge(idOf(element), idOf(0))).toBe(true)
  }
  expect(readdirSync(first.root)).toHaveLength(1)

  const second = startLauncher({ root: first.root })
  const { launcher } = second
  expect(await launcher.recover(() => true)).toEqual([])
  const open = (element: number) => [launcher.orderOf(idOf(element))!, launcher.directoryOf(idOf(element))] as const
  expect([1, 2, 3].map((element) => text(second, idOf(element)))).toEqual(['', '', 'printed\n'])
  expect(launcher.orderOf(idOf(2))).toMatchObject({ unitId: idOf(2), jobId: `${'a'.repeat(26)}_2` })
  expect([...(await new SandboxResults(...open(2)).entries())]).toEqual([])
  expect([...(await new SandboxResults(...open(4)).entries())]).toMatchObject([
    { name: 'a', bytes: 5 },
    { name: 'b', target: 'a' },
  ])
  const log = new UnitLog(...open(5), 'stdout')
  expect(await textOf(log.read(0)).finally(() => log.close())).toBe('redirected\n')
  expect(() => launcher.directoryOf(idOf(6))).toThrow('has no files')

  await launcher.forget(idOf(0))
  expect(readdirSync(first.root)).toEqual([])
  expect(() => launcher.directoryOf(idOf(3))).toThrow('has no files')
})
