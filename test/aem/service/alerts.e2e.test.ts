import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { cancel } from '../../../aem/commands/control/cancel.ts'
import { events } from '../../../aem/commands/status/events.ts'
import { submit } from '../../../aem/commands/launch/submit.ts'
import type { Top } from '../../../aem/service/index.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { Grid, terminalAt } from './grid.ts'

test('custom metrics appear in top, and an alert on them runs a command', async () => {
  const grid = new Grid()
  const node = await grid.add(0)
  const terminal = terminalAt(node)
  const directory = temporaryDirectory()
  const file = join(directory, 'job.yaml')
  writeFileSync(file, 'run: exec sleep 600\nalerts: { half: progress >= 0.5, phase: phase }')
  await submit(terminal.context, file)
  const { id } = terminal.documents.at(-1) as { id: string }
  const outputFile = join(directory, 'told')
  const exec = `echo "$ROOST_EVENT $ROOST_DATA of unit $ROOST_UNIT" >${outputFile}.new; mv ${outputFile}.new ${outputFile}; exit 3`
  const following = events(terminal.context, id, { follow: true, from: 1, name: 'half', exec })

  const unitOf = async () => ((await (await node.fetch('http://roost/aem/top')).json()) as Top).nodes[0]!.units[0]
  await expect.poll(async () => (await unitOf())?.startedAtMs, { timeout: 60_000 }).toBeDefined()
  const say = async (metrics: object): Promise<number> => {
    const headers = { 'content-type': 'application/json' }
    const request = new Request('http://roost/aem/metrics', { method: 'POST', headers, body: JSON.stringify(metrics) })
    return (await node.surface(request, { via: 'job', job: { id, unit: `${id}.1.0` } })).status
  }
  expect(await say({ progress: 0.2, phase: 'mesh' })).toBe(200)
  expect(await say({ progress: 0.7 })).toBe(200)
  expect(await say({ 'no name': 1 })).toBe(400)
  const metrics = { progress: 0.7, phase: 'mesh' }
  await expect.poll(async () => (await unitOf())?.metrics, { timeout: 60_000 }).toEqual(metrics)
  await expect.poll(() => existsSync(outputFile), { timeout: 60_000 }).toBe(true)
  expect(readFileSync(outputFile, 'utf8')).toBe('half true of unit 0\n')
  await cancel(terminal.context, [id], {})
  await following
  expect(terminal.lines.filter((line) => line.includes(' sent '))).toEqual([expect.stringContaining('half by unit 0')])
  expect(terminal.progress.at(-1)).toMatch(/exited with 3$/)
})
