import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { cancel } from '../../../../aem/commands/control/cancel.ts'
import { checkpoint, migrate, restart } from '../../../../aem/commands/control/checkpoint.ts'
import { get } from '../../../../aem/commands/results/get.ts'
import { show } from '../../../../aem/commands/status/show.ts'
import { submit } from '../../../../aem/commands/launch/submit.ts'
import { wait } from '../../../../aem/commands/results/wait.ts'
import type { Job } from '../../../../aem/service/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { Grid, peerIdOf, statusOf, OUTSIDER, terminalAt, type Terminal } from '../grid.ts'

async function submitted(terminal: Terminal, description: object): Promise<string> {
  const file = join(temporaryDirectory(), 'job.json')
  writeFileSync(file, JSON.stringify(description))
  await submit(terminal.context, file)
  return terminal.lines.pop()!
}

async function shown({ context, documents }: Terminal, id: string): Promise<Job> {
  await show(context, id)
  return documents.pop() as Job
}

async function runsAt(terminal: Terminal, id: string, { node, attempt }: { node: number; attempt: number }) {
  const running = { state: 'running', attempt, units: [{ state: 'running', node: peerIdOf(node) }] }
  await expect.poll(() => shown(terminal, id), { timeout: 20_000 }).toMatchObject(running)
}

/** Returns the content of a file in a unit's sandbox. */
async function fetched({ context }: Terminal, id: string, name: string): Promise<string> {
  const to = temporaryDirectory()
  await get(context, id, [name], { to })
  return readFileSync(join(to, name), 'utf8')
}

/** Waits for the program to write `story`. A unit counts as running before its program has done anything. */
async function hasWritten(terminal: Terminal, id: string, story: string): Promise<void> {
  await expect.poll(() => fetched(terminal, id, 'story').catch(() => ''), { timeout: 20_000 }).toBe(story)
}

test('a running job can be checkpointed, migrated and restarted from an earlier checkpoint', async () => {
  const grid = new Grid()
  const [origin, other] = [await grid.add(0), await grid.add(1)]
  const terminal = terminalAt(other)
  const gate = join(temporaryDirectory(), 'gate')
  const id = await submitted(terminalAt(origin), {
    run: `echo "began with \${ROOST_CHECKPOINT:-nothing}" >>story; until [ -e ${gate} ]; do sleep 0.05; done`,
    checkpoint: true,
    stage: { out: ['story'] },
  })
  await runsAt(terminal, id, { node: 0, attempt: 1 })
  await hasWritten(terminal, id, 'began with nothing\n')
  await checkpoint(terminal.context, [id], {})
  expect(terminal.documents.pop()).toEqual({ jobs: [{ id, checkpoint: 1 }] })
  await runsAt(terminal, id, { node: 0, attempt: 1 })

  await migrate(terminal.context, id, {})
  await runsAt(terminal, id, { node: 1, attempt: 2 })
  await hasWritten(terminal, id, 'began with nothing\nbegan with 2\n')
  const kept = `http://roost/aem/jobs/${id}/checkpoints/1/0`
  const ask = (peer: string): Promise<Response> => origin.surface(new Request(kept), { via: 'peer', peer })
  expect([(await ask(other.id)).status, (await ask(OUTSIDER)).status]).toEqual([200, 403])

  await restart(terminal.context, id, { from: 1 })
  await expect.poll(async () => (await shown(terminal, id)).attempt, { timeout: 20_000 }).toBe(3)
  writeFileSync(gate, '')
  expect(await statusOf(wait(terminal.context, [id]))).toBe(0)
  expect(await fetched(terminal, id, 'story')).toBe('began with nothing\nbegan with 1\n')
  expect((await shown(terminal, id)) as object).toMatchObject({
    attempts: [{ outcome: 'continued' }, { outcome: 'continued' }, { outcome: 'placed' }],
  })
})

test('a worker can upload a checkpoint only for its own unit', async () => {
  const grid = new Grid()
  const [origin, other] = [await grid.add(0), await grid.add(1)]
  const terminal = terminalAt(origin)
  const id = await submitted(terminal, { run: 'sleep 600', nodes: 2, checkpoint: true })
  const running = [{ state: 'running' }, { state: 'running' }]
  await expect.poll(() => shown(terminal, id), { timeout: 20_000 }).toMatchObject({ units: running })
  const { unitId, index } = (await shown(terminal, id)).units.find(({ node }) => node === other.id)!
  const given = async (place: number, checkpoint: number): Promise<string> => {
    const body = JSON.stringify({ unitId, checkpoint, place, bytes: 100, sha256: 'f'.repeat(64), isWhole: true })
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    const request = new Request(`http://roost/aem/jobs/${id}/checkpoints`, init)
    const response = await origin.surface(request, { via: 'peer', peer: other.id })
    return response.ok ? 'kept' : response.text()
  }
  expect(await given(1 - index, 1)).toContain('DENIED')
  expect(await given(index, 9)).toContain('DENIED')
  await checkpoint(terminal.context, [id], {})
  await cancel(terminal.context, [id], {})
})

test('exit status 85 restarts a program in its sandbox, or fails a job without `checkpoint`', async () => {
  const grid = new Grid()
  const terminal = terminalAt(await grid.add(0))
  const run = 'echo >>steps; [ $(wc -l <steps) -ge 3 ] || exit 85'
  const id = await submitted(terminal, { run, checkpoint: true })
  expect(await statusOf(wait(terminal.context, [id]))).toBe(0)
  expect((await shown(terminal, id)).attempt).toBe(3)
  expect(await statusOf(wait(terminal.context, [await submitted(terminal, { run })]))).toBe(85)
})

test('only the owner can resume a failed job from its checkpoint as a new job', async () => {
  const grid = new Grid()
  const [origin, other] = [await grid.add(0), await grid.add(1)]
  const terminal = terminalAt(other)
  const gate = join(temporaryDirectory(), 'gate')
  const id = await submitted(terminalAt(origin), {
    run: `echo >>story; until [ -e ${gate} ]; do sleep 0.05; done; [ $ROOST_CHECKPOINT ]`,
    checkpoint: true,
    stage: { out: ['story'] },
  })
  await runsAt(terminal, id, { node: 0, attempt: 1 })
  await hasWritten(terminal, id, '\n')
  await checkpoint(terminal.context, [id], {})
  writeFileSync(gate, '')
  expect(await statusOf(wait(terminal.context, [id]))).toBe(1)
  await expect(restart(terminal.context, id, { from: 2 })).rejects.toMatchObject({ code: 'CONFLICT' })
  terminal.lines.length = 0
  await restart(terminal.context, id, {})
  const [next] = terminal.lines
  expect(await statusOf(wait(terminal.context, [next!]))).toBe(0)
  expect(await fetched(terminal, next!, 'story')).toBe('\n\n')
  const stolen = await submitted(terminalAt(origin, OUTSIDER), { run: 'true', checkpoint: { from: `${id}/1` } })
  expect(await statusOf(wait(terminal.context, [stolen]))).toBe(126)
  expect((await shown(terminalAt(origin, OUTSIDER), stolen)).reason).toContain("only to its owner's jobs")
})
