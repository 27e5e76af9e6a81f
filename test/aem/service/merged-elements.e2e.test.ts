import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { submit } from '../../../aem/commands/launch/submit.ts'
import { get } from '../../../aem/commands/results/get.ts'
import { logs } from '../../../aem/commands/results/logs.ts'
import { wait } from '../../../aem/commands/results/wait.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { Grid, statusOf, terminalAt, type MemberNode } from './grid.ts'

// With the real limits, merging starts after 4,000 elements.
vi.mock(import('../../../aem/protocol/worker/retention-limits.ts'), async (original) => ({
  ...(await original()),
  ...({ UNITS_RECENT_COUNT: 2, UNITS_FORGOTTEN_COUNT: 2, ELEMENTS_SEPARATE_COUNT: 4 } as object),
}))

const COUNT = 24
const ODD = Array.from({ length: COUNT / 2 }, (_, at) => 2 * at + 1)

test('`logs` and `get --all` read merged elements from any node, also after a restart', async () => {
  const grid = new Grid()
  const worker = await grid.add(0)
  const file = join(temporaryDirectory(), 'job.yaml')
  const run = 'i=$ROOST_ARRAY_INDEX; [ $((i % 2)) = 0 ] || { echo $i | tee out; echo e$i >&2; ln -s "$PWD/out" link; }'
  writeFileSync(file, JSON.stringify({ array: '1-20000', only: `1-${COUNT}`, run }))
  const submitter = terminalAt(worker)
  await submit(submitter.context, file)
  const id = submitter.lines[0]!
  expect(await statusOf(wait(submitter.context, [id]))).toBe(0)

  const merged = (): string[] => globSync('units/*/elements/*.1.0', { cwd: worker.dataDir })
  await expect.poll(() => merged().length).toBeGreaterThanOrEqual(COUNT - 6)

  async function expectResultsAt(node: MemberNode): Promise<void> {
    const [all, single, to] = [terminalAt(node), terminalAt(node), temporaryDirectory()]
    await logs(all.context, id, {})
    expect(all.stdout()).toBe(ODD.map((index) => `${index}\n`).join(''))
    expect(all.stderr()).toBe(ODD.map((index) => `e${index}\n`).join(''))
    for (const index of [10, 11]) await logs(single.context, `${id}_${index}`, {})
    expect(single.stdout()).toBe('11\n')
    await get(all.context, id, [], { all: true, to })
    const files = globSync('*/*', { cwd: to }).map((name) => `${name} ${readFileSync(join(to, name), 'utf8')}`)
    expect(files.sort()).toEqual(ODD.flatMap((index) => [`${index}/link ${index}\n`, `${index}/out ${index}\n`]).sort())
  }

  // This node joins too late to hold backups, which could otherwise stand in for the merged elements.
  await expectResultsAt(await grid.add(1))
  await grid.remove(worker)
  await expectResultsAt(await grid.add(0, worker.dataDir))
})
