import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { cancel } from '../../../aem/commands/control/cancel.ts'
import { events } from '../../../aem/commands/status/events.ts'
import { get } from '../../../aem/commands/results/get.ts'
import { list } from '../../../aem/commands/status/list.ts'
import { logs } from '../../../aem/commands/results/logs.ts'
import { run } from '../../../aem/commands/launch/run.ts'
import { show } from '../../../aem/commands/status/show.ts'
import { wait } from '../../../aem/commands/results/wait.ts'
import type { Job, JobList } from '../../../aem/service/index.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { Grid, statusOf, terminalAt } from './grid.ts'

test('an array runs once per index, and any node can inspect it as a whole or by element', async () => {
  const grid = new Grid()
  const nodes = [await grid.add(0), await grid.add(1)]
  const submitter = terminalAt(nodes[0]!)
  const script =
    'echo "$ROOST_ARRAY_INDEX of $ROOST_ARRAY_COUNT" | tee out.txt; exit $((ROOST_ARRAY_INDEX == 7 ? 3 : 0))'
  const options = { array: '1-9:2', out: ['out.txt'], label: true } as const
  expect(await statusOf(run(submitter.context, [script], options))).toBe(3)
  expect(submitter.stdout().trim().split('\n').toSorted()).toEqual(
    [1, 3, 5, 7, 9].map((index) => `[${index}] ${index} of 5`),
  )
  const { id } = submitter.documents[0] as { id: string }

  for (const node of nodes) {
    const terminal = terminalAt(node)
    terminal.context.last.set('job', id)
    await show(terminal.context, '@last')
    expect(terminal.rows).toEqual([
      { state: 'done', count: 4, elements: '1,3,5,9' },
      { state: 'failed', count: 1, elements: '7' },
    ])
    await show(terminal.context, `${id.slice(0, 8)}_7`)
    expect(terminal.documents.at(-1)).toMatchObject({ id: `${id}_7`, state: 'failed', exitCode: 3 })
    await logs(terminal.context, '@last_3', {})
    await logs(terminal.context, '@last', {})
    expect(terminal.stdout()).toBe('3 of 5\n1 of 5\n3 of 5\n5 of 5\n7 of 5\n9 of 5\n')
    expect(await statusOf(wait(terminal.context, ['@last_5']))).toBe(0)
    expect(await statusOf(wait(terminal.context, ['@last_5', '@last_7']))).toBe(3)
    expect(await statusOf(wait(terminal.context, ['@last']))).toBe(3)
    await events(terminal.context, '@last_7', { from: 1 })
    expect(terminal.records.map((event) => (event as { type: string }).type)).toEqual(
      expect.arrayContaining(['submitted', 'matched', 'placed', 'unit-exited', 'ended']),
    )
    await expect(show(terminal.context, '@last_2')).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
    const directory = temporaryDirectory()
    await get(terminal.context, '@last', [], { to: directory })
    expect(readFileSync(join(directory, '9', 'out.txt'), 'utf8')).toBe('9 of 5\n')
    await get(terminal.context, '@last_9', [], { to: directory })
    expect(readFileSync(join(directory, 'out.txt'), 'utf8')).toBe('9 of 5\n')
  }
})

test('cancels single elements and then the whole array', async () => {
  const grid = new Grid()
  const node = await grid.add(0)
  const terminal = terminalAt(node)
  const running = statusOf(run(terminal.context, ['sleep 60'], { array: '0-999%2' }))
  const jobs = async (): Promise<Job> => {
    const looking = terminalAt(node)
    await list(looking.context, { all: true })
    return (looking.documents[0] as JobList).jobs[0] as unknown as Job
  }
  await expect.poll(async () => (await jobs())?.reason, { timeout: 20_000 }).toBe('2 running, 998 queued')
  const { id } = await jobs()
  await cancel(terminal.context, [`${id}_0`, `${id}_500`], {})
  await expect.poll(async () => (await jobs()).reason, { timeout: 20_000 }).toBe('2 cancelled, 2 running, 996 queued')
  await cancel(terminal.context, [id], { reason: 'enough' })
  expect(await running).not.toBe(0)
  await show(terminal.context, id)
  expect(terminal.rows).toEqual([{ state: 'cancelled', count: 1000, elements: '0-999' }])
})

test('only the failed element is retried, and its earlier output stays readable', async () => {
  const grid = new Grid()
  const nodes = [await grid.add(0), await grid.add(1)]
  const submitter = terminalAt(nodes[0]!)
  const script = 'echo "$ROOST_ARRAY_INDEX.$ROOST_ATTEMPT"; exit $((ROOST_ARRAY_INDEX == 2 && ROOST_ATTEMPT == 1))'
  // A pipe cannot take back the first attempt's line, so the command fails.
  expect(await statusOf(run(submitter.context, [script], { array: '1-3', retry: 1, label: true }))).toBe(1)
  expect(submitter.documents[0]).toMatchObject({ state: 'done' })
  expect(submitter.stdout().trim().split('\n').toSorted()).toEqual(['[1] 1.1', '[2] 2.1', '[2] 2.2', '[3] 3.1'])
  const { id } = submitter.documents[0] as { id: string }
  for (const node of nodes) {
    const terminal = terminalAt(node)
    await logs(terminal.context, `${id}_2`, { attempt: 1 })
    await logs(terminal.context, `${id}_2`, {})
    expect(terminal.stdout()).toBe('2.1\n2.2\n')
    const late = terminalAt(node)
    await logs(late.context, id, { follow: true })
    expect(late.stdout().trim().split('\n').toSorted()).toEqual(['1.1', '2.2', '3.1'])
  }
})
