import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { logs } from '../../../../aem/commands/results/logs.ts'
import { submit } from '../../../../aem/commands/launch/submit.ts'
import { wait } from '../../../../aem/commands/results/wait.ts'
import { show } from '../../../../aem/commands/status/show.ts'
import type { Job } from '../../../../aem/service/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { Grid, statusOf, OUTSIDER, terminalAt, type Terminal } from '../grid.ts'

async function submitted(terminal: Terminal, text: string): Promise<string[]> {
  const file = join(temporaryDirectory(), 'jobs.yaml')
  writeFileSync(file, text)
  terminal.lines.length = 0
  await submit(terminal.context, file)
  return [...terminal.lines]
}

const PREPARE = `
name: prepare
run: mkdir -p parts && echo "of unit $ROOST_INDEX" >"parts/part one"
nodes: 2
`

test("a job can stage files from another job's sandbox on any node", async () => {
  const grid = new Grid()
  const [origin, elsewhere] = [await grid.add(0), await grid.add(1)]
  const [one, other] = [terminalAt(origin), terminalAt(elsewhere)]
  const text = `${PREPARE}---
run: cat first second
after: prepare
stage: { from: { first: "job:prepare.1/parts/part one", ./second: { url: "job:prepare/parts/part one" } } }`
  const [prepare, next] = await submitted(one, text)
  expect(await statusOf(wait(other.context, [next!]))).toBe(0)
  await logs(one.context, next!, {})
  expect(one.stdout()).toBe('of unit 1\nof unit 0\n')

  const failed = async (terminal: Terminal, from: string): Promise<string> => {
    const [id] = await submitted(terminal, `run: "true"\nstage: { from: { file: ${from} } }`)
    expect(await statusOf(wait(terminal.context, [id!]))).toBe(126)
    await show(terminal.context, id!)
    return (terminal.documents.at(-1) as Job).reason
  }
  const url = `job:${prepare}/parts/part one`
  expect(await failed(other, `{ url: "${url}", sha256: ${'a'.repeat(64)} }`)).toContain('its SHA-256 is')
  expect(await failed(other, `"job:${prepare}/nothing"`)).toContain('no file "nothing"')
  expect(await failed(terminalAt(origin, OUTSIDER), `"${url}"`)).toContain("only to its owner's jobs")
})

test('a node without volumes rejects a job that uses one', async () => {
  const terminal = terminalAt(await new Grid().add(0))
  const refused = submitted(terminal, 'run: "true"\nstage: { from: { data: "home:/data" } }')
  await expect(refused).rejects.toMatchObject({
    code: 'JOB_FIELD_UNSUPPORTED',
    message: expect.stringContaining('home:/'),
  })
})
