import { spawn } from 'node:child_process'
import { existsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { attach } from '../../../aem/commands/control/attach.ts'
import { cancel } from '../../../aem/commands/control/cancel.ts'
import { resize } from '../../../aem/commands/control/resize.ts'
import { hold, release } from '../../../aem/commands/control/hold.ts'
import { show } from '../../../aem/commands/status/show.ts'
import { signal } from '../../../aem/commands/control/signal.ts'
import { submit } from '../../../aem/commands/launch/submit.ts'
import { resume, suspend } from '../../../aem/commands/control/suspend.ts'
import { wait } from '../../../aem/commands/results/wait.ts'
import type { Job } from '../../../aem/service/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { Grid, statusOf, terminalAt, type MemberNode, type Terminal } from './grid.ts'

function jobFile(text: string): string {
  const file = join(temporaryDirectory(), 'jobs.yaml')
  writeFileSync(file, text)
  return file
}

async function shown(terminal: Terminal, id: string): Promise<Job> {
  await show(terminal.context, id)
  return terminal.documents.at(-1) as Job
}

test('dependencies order jobs within a file and across submit nodes', async () => {
  const grid = new Grid()
  const [one, other] = [terminalAt(await grid.add(0)), terminalAt(await grid.add(1))]
  const gate = join(temporaryDirectory(), 'gate')
  const text = `
name: report
run: test -e ${gate}
after: [prepare, { job: clean, on: any }]
---
name: prepare
run: until test -e ${gate}; do sleep 0.05; done
---
name: clean
run: exit 3
`
  await submit(one.context, jobFile(text))
  const [report, prepare, clean] = one.lines as [string, string, string]
  await submit(other.context, jobFile(`{ run: "true", after: { job: "${report.slice(0, 12)}", on: failed } }`))
  await submit(other.context, jobFile(`{ run: "true", after: ${report} }`))
  const [cleaning, next] = other.lines as [string, string]
  expect(await statusOf(wait(one.context, [clean]))).toBe(3)
  await expect.poll(async () => (await shown(one, report)).awaited, { timeout: 20_000 }).toEqual({ [clean]: 'failed' })
  expect(await shown(one, report)).toMatchObject({ state: 'queued' })
  await expect.poll(async () => (await shown(other, next)).state).toBe('queued')
  expect((await shown(other, next)).reason).toBe(`starts after job ${report.slice(0, 10)} is done`)
  writeFileSync(gate, '')
  expect(await statusOf(wait(other.context, [prepare, report, next]))).toBe(0)
  expect(await statusOf(wait(other.context, [cleaning]))).toBe(6)
})

test('if one job in a file is invalid, none is submitted', async () => {
  const grid = new Grid()
  const terminal = terminalAt(await grid.add(0))
  const none = 'z'.repeat(26)
  for (const [text, code] of [
    [`run: "true"\n---\nrun: "true"\nafter: ${none}`, 'JOB_MALFORMED'],
    ['run: "true"\n---\nrun: "true"\nstage: { in: [nothing] }', 'FILE_UNREADABLE'],
    ['run: "true"\nnodes: 2\nspread: { by: Site, min: 3 }', 'JOB_MALFORMED'],
    ['run: "true"\nstage: { out: ["f{1..3}.png"] }', 'JOB_MALFORMED'],
    [`run: "true"\nstage: { out: ["*${'{a,b}'.repeat(8)}"] }`, 'JOB_MALFORMED'],
  ] as const)
    await expect(submit(terminal.context, jobFile(text))).rejects.toMatchObject({ code })
  expect(terminal.context.last.get('job')).toBe(undefined)
})

test('submission with a key is idempotent across restarts and rejects a different job', async () => {
  const grid = new Grid()
  const directory = temporaryDirectory()
  let node = await grid.add(0, directory)
  const file = jobFile('run: sleep 0.1')
  const send = async (text: string, key: string): Promise<string> => {
    const terminal = terminalAt(node)
    await submit(terminal.context, text, { key })
    return terminal.lines[0]!
  }
  const [id, again] = await Promise.all([send(file, 'nightly'), send(file, 'nightly')])
  expect(again).toBe(id)
  expect(await send(file, 'weekly')).not.toBe(id)
  await grid.remove(node)
  node = await grid.add(0, directory)
  expect(await send(file, 'nightly')).toBe(id)
  await expect(send(jobFile('run: sleep 0.2'), 'nightly')).rejects.toMatchObject({ code: 'CONFLICT' })
})

/** Returns a terminal whose node accepts `count` jobs and then answers BUSY. */
function takingOnly(count: number, node: MemberNode): Terminal {
  return terminalAt({
    fetch: async (input, init) => {
      if (init?.method === 'POST' && String(input).endsWith('/jobs') && count-- <= 0) throw new RoostError('BUSY', 'no')
      return node.fetch(input, init)
    },
  })
}

const TWO_THAT_WAIT = '{ run: "true", where: "false" }\n---\n{ run: "false", where: "false" }'

test('if submission fails partway through a file, the accepted jobs are cancelled', async () => {
  const terminal = takingOnly(1, await new Grid().add(0))
  await expect(submit(terminal.context, jobFile(TWO_THAT_WAIT))).rejects.toMatchObject({ code: 'BUSY' })
  expect(await statusOf(wait(terminal.context, ['@last']))).toBe(130)
})

test('with a key, a partial submission is kept and repeating the command submits the rest', async () => {
  const node = await new Grid().add(0)
  const file = jobFile(TWO_THAT_WAIT)
  for (const { context, progress } of [takingOnly(1, node), takingOnly(1, node)]) {
    await expect(submit(context, file, { key: 'nightly' })).rejects.toMatchObject({ code: 'BUSY' })
    expect(progress.at(-1)).toBe(
      `job ${context.last.get('job')} was not cancelled; submitting again with the same key reuses it`,
    )
  }
  const terminal = terminalAt(node)
  await submit(terminal.context, file, { key: 'nightly' })
  const ids = [...terminal.lines]
  expect(ids).toHaveLength(2)
  for (const id of ids) await expect.poll(async () => (await shown(terminal, id)).state).toBe('queued')
})

test('a held job starts when released, and a running job cannot be held', async () => {
  const grid = new Grid()
  const terminal = terminalAt(await grid.add(0))
  const first = join(temporaryDirectory(), 'gate')
  await submit(terminal.context, jobFile(`run: until test -e ${first}; do sleep 0.05; done`))
  const [running] = terminal.lines as [string]
  await submit(terminal.context, jobFile(`{ run: "true", after: ${running} }`))
  const waiting = terminal.lines[1]!
  await hold(terminal.context, [waiting], { reason: 'not yet' })
  expect(await shown(terminal, waiting)).toMatchObject({ state: 'held', reason: 'not yet' })
  await expect.poll(async () => (await shown(terminal, running)).state, { timeout: 20_000 }).toBe('running')
  await expect(hold(terminal.context, [running], {})).rejects.toMatchObject({ code: 'CONFLICT' })
  writeFileSync(first, '')
  expect(await statusOf(wait(terminal.context, [running]))).toBe(0)
  expect((await shown(terminal, waiting)).state).toBe('held')
  await release(terminal.context, [waiting])
  expect(await statusOf(wait(terminal.context, [waiting]))).toBe(0)
})

test('a running job can be suspended, resumed and signalled', async () => {
  const grid = new Grid()
  const terminal = terminalAt(await grid.add(0))
  const trace = join(temporaryDirectory(), 'trace')
  const run = `trap 'exit 9' USR1; while :; do echo tick >>${trace}; sleep 0.02; done`
  await submit(terminal.context, jobFile(JSON.stringify({ run })))
  const [id] = terminal.lines as [string]
  const ticks = (): number => (existsSync(trace) ? statSync(trace).size : 0)
  await expect.poll(ticks, { timeout: 20_000 }).toBeGreaterThan(0)
  await expect.poll(async () => (await shown(terminal, id)).state, { timeout: 20_000 }).toBe('running')
  await suspend(terminal.context, [id], {})
  // Wait until the trace stops growing between two polls.
  let before = -1
  await expect
    .poll(
      () => {
        const isStill = ticks() === before
        before = ticks()
        return isStill
      },
      { interval: 200, timeout: 20_000 },
    )
    .toBe(true)
  await resume(terminal.context, [id])
  await expect.poll(ticks, { timeout: 20_000 }).toBeGreaterThan(before)
  await expect(signal(terminal.context, id, 'USR9', {})).rejects.toMatchObject({ code: 'USAGE' })
  await signal(terminal.context, id, 'sigusr1', {})
  expect(await statusOf(wait(terminal.context, [id]))).toBe(9)
  await expect(suspend(terminal.context, [id], {})).rejects.toMatchObject({ code: 'CONFLICT' })
})

test('an existing process can be attached as a job and is killed on cancellation', async () => {
  const grid = new Grid()
  const terminal = terminalAt(await grid.add(0))
  const child = spawn('sleep', ['600'])
  const ended = new Promise((resolve) => child.once('exit', (_code, signal) => resolve(signal)))
  await attach(terminal.context, child.pid!, {})
  const [id] = terminal.lines as [string]
  await expect.poll(async () => (await shown(terminal, id)).state, { timeout: 20_000 }).toBe('running')
  expect(await shown(terminal, id)).toMatchObject({ name: 'sleep', description: { attached: { pid: child.pid } } })
  await expect(resize(terminal.context, id, '+1')).rejects.toMatchObject({ code: 'CONFLICT' })
  await cancel(terminal.context, [id], {})
  expect(await ended).toBe('SIGTERM')
  expect(await statusOf(wait(terminal.context, [id]))).toBe(5)
  expect((await shown(terminal, id)).units[0]!.reason).toContain(`process ${child.pid} has ended`)
  await expect(attach(terminal.context, child.pid!, {})).rejects.toMatchObject({ code: 'PROCESS_NOT_FOUND' })
})
