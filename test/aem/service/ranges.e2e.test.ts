import { existsSync, mkdirSync, readFileSync, utimesSync, writeFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'
import type { ElementEvent } from '../../../aem/protocol/model/index.ts'

const machines: Machine[] = []
let members: Member[]
let home: Machine

beforeAll(async () => {
  members = await gridOf(3, machines, stablePort, { all: 'plugins: { aem: { cores: 2, users: false } }' })
  home = members[0]!.machine
  await home.untilReplicated((await home.json('run', 'true')).id)
})
afterAll(() => Promise.all(machines.map((machine) => machine.end())))

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1)
const numbersIn = (text: string): number[] =>
  text
    .trim()
    .split('\n')
    .map(Number)
    .sort((one, other) => one - other)

async function submit(array: string, run: string): Promise<string> {
  return (await home.ask('/v1/jobs', { job: { array, run } })).id
}

test('leased elements get their folder and item, and keep their output, files, usage and exit code', async () => {
  const [cwd, count] = [join(home.home, 'project'), 90]
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'items'), numbers(count).join('\n'))
  writeFileSync(join(cwd, 'work.sh'), 'echo $1; echo $1 >out$1; test $1 != 80')
  const ran = await home.runWith({ cwd }, 'run', '--each-line', 'items', '--', 'sh', 'work.sh', '{}')
  expect(ran).toMatchObject({ status: 1, stderr: expect.stringContaining('89 done, 1 failed; element 80') })
  expect(numbersIn(ran.stdout)).toEqual(numbers(count))
  expect(numbers(count).map((item) => Number(readFileSync(join(cwd, `out${item}`), 'utf8')))).toEqual(numbers(count))

  const { id } = await home.json('show', '@last')
  const other = members[1]!.machine
  expect(await other.ask(`/aem/jobs/${id}_80`)).toMatchObject({ state: 'failed', exitCode: 1 })
  const entries = (await other.run('--json', 'events', id)).stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  // Only a range commits an element's placement and end together.
  const typesIn = ({ events = [] }: { events?: ElementEvent[] }): string =>
    events.map(({ element, event }) => `${element}:${event.type}`).join(' ')
  expect(entries.map(typesIn).join('\n')).toMatch(/\b(\d+):matched .* \1:ended/)
  await expect.poll(async () => (await home.ask(`/aem/usage?by=job&job=${id}`)).totals[0].unitsCount).toBe(count)
  writeFileSync(join(cwd, 'work.sh'), 'echo fixed $1')
  expect(await home.runWith({ cwd }, 'rerun', id, '--failed')).toMatchObject({ status: 0, stdout: 'fixed 80\n' })
})

test('isolated elements that share a runner find their inputs restored, and call the API as themselves', async () => {
  const [cwd, count] = [join(home.home, 'inputs'), 150]
  mkdirSync(join(cwd, 'in'), { recursive: true })
  for (const item of numbers(count)) writeFileSync(join(cwd, 'in', String(item)), 'old')
  const script = [
    `[ "$(cat in/*)" = ${'old'.repeat(count)} ] || exit 9`,
    'echo $ROOST_PEERS >$1',
    `[ $ROOST_ARRAY_INDEX != 140 ] || curl -fsS --unix-socket "$ROOST_SOCKET" --json '{"name":"hello"}' http://roost/aem/events`,
  ]
  writeFileSync(join(cwd, 'work.sh'), script.join('\n'))
  const ran = await home.runWith({ cwd }, 'run', '--isolate', '--each', 'in/*', '--', 'sh', 'work.sh', '{}')
  expect(ran).toMatchObject({ status: 0 })
  const sandboxes = new Set(readdirSync(join(cwd, 'in')).map((name) => readFileSync(join(cwd, 'in', name), 'utf8')))
  expect(sandboxes).not.toContain('old')
  expect(sandboxes.size).toBeLessThan(count)
  const { id } = await home.json('show', '@last')
  expect((await home.run('events', `${id}_140`)).stdout).toContain('hello')
})

test('in a reused sandbox, an element has what it rewrote as a result, and not what it linked to', async () => {
  const [cwd, count] = [join(home.home, 'rewritten'), 60]
  mkdirSync(cwd)
  for (const name of ['source', 'copy', 'linked']) writeFileSync(join(cwd, name), 'same')
  for (const name of ['source', 'copy']) utimesSync(join(cwd, name), 1e9, 1e9)
  const command = 'case $ROOST_ARRAY_INDEX in *[02468]) cp -p source copy;; *) ln linked link;; esac'
  const ran = await home.runWith({ cwd }, 'run', '--here', '--array', `1-${count}`, '--results', 'o', command)
  expect(ran).toMatchObject({ status: 0 })
  expect(numbers(count).map((index) => readdirSync(join(cwd, 'o', String(index))))).toEqual(
    numbers(count).map((index) => [index % 2 === 0 ? 'copy' : 'link']),
  )
})

test('every element runs exactly once although the controller is killed', async () => {
  const [file, count] = [join(home.home, 'ran'), 160]
  const id = await submit(`1-${count}`, `echo $ROOST_ARRAY_INDEX >>${file}`)
  await until('ranges are running', () => existsSync(file) && numbersIn(readFileSync(file, 'utf8')).length > 80)
  await home.kill(members[0]!.daemon)
  await home.up()
  expect(await home.json('wait', id)).toMatchObject({ jobs: [{ state: 'done' }] })
  expect(numbersIn(readFileSync(file, 'utf8'))).toEqual(numbers(count))
})

test('an array of a million elements starts, and can be cancelled and read', async () => {
  // Later elements are slow, which limits how many run before the cancellation and then have to be read.
  const run = 'echo $ROOST_ARRAY_INDEX/$ROOST_ARRAY_COUNT; [ $ROOST_ARRAY_INDEX -le 60 ] || sleep 1'
  const id = await submit('1-1000000', run)
  expect(await home.ask(`/v1/jobs/${id}_60/wait`)).toMatchObject({ state: 'done' })
  await home.ask(`/v1/jobs/${id}/cancel`, {})
  await home.ask(`/v1/jobs/${id}/wait`)
  expect(await members[2]!.machine.ask(`/aem/jobs/${id}_1000000`)).toMatchObject({ state: 'cancelled' })
  expect(await home.run('logs', id)).toMatchObject({ status: 0, stdout: expect.stringContaining('\n60/1000000\n') })
})
