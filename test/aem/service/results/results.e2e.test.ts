import { readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { readingHeaders } from '../../../../aem/client/index.ts'
import { submit } from '../../../../aem/commands/launch/submit.ts'
import { get, type GetOptions } from '../../../../aem/commands/results/get.ts'
import { logs } from '../../../../aem/commands/results/logs.ts'
import { wait } from '../../../../aem/commands/results/wait.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { writeTree } from '../../execution/layout.ts'
import { treeOf } from '../../data/results/tree.ts'
import { Grid, OUTSIDER, statusOf, terminalAt, USER, type MemberNode, type Terminal } from '../grid.ts'

const PATIENTLY = { timeout: 30_000 }

async function start(node: MemberNode, job: object | string, file = 'job.json'): Promise<string> {
  const [directory, terminal] = [temporaryDirectory(), terminalAt(node)]
  writeTree(directory, {
    [file]: typeof job === 'string' ? job : JSON.stringify(job),
    kept: 'a',
    edited: 'a',
    gone: 'a',
  })
  await submit(terminal.context, join(directory, file))
  return terminal.lines[0]!
}

async function finish(node: MemberNode, job: object): Promise<string> {
  const id = await start(node, job)
  expect(await statusOf(wait(terminalAt(node).context, [id]))).toBe(0)
  return id
}

async function fetched(node: MemberNode, id: string, paths: string[], options: GetOptions = {}): Promise<object> {
  const { to = temporaryDirectory() } = options
  await get(terminalAt(node).context, id, paths, { ...options, to })
  return treeOf(to)
}

async function logsOf(node: MemberNode, id: string): Promise<Terminal> {
  const terminal = terminalAt(node)
  await logs(terminal.context, id, {})
  return terminal
}

/** Returns a command that blocks until `open` is called. */
function gate(): { command: string; open: () => void } {
  const file = join(temporaryDirectory(), 'gate')
  return { command: `until [ -e ${file} ]; do sleep 0.05; done`, open: () => writeFileSync(file, '') }
}

describe('roost get', () => {
  test('lists and fetches what a job wrote without naming it', async () => {
    const node = await new Grid().add(0)
    const id = await finish(node, {
      run: `mkdir -p out/deep empty __pycache__; printf 1 >out/a.csv; printf 2 >out/deep/b; printf 3 >__pycache__/c
        printf b >edited; rm gone; chmod 750 out/a.csv; ln -s "$PWD/out/a.csv" latest`,
      stage: { in: ['kept', 'edited', 'gone'] },
    })
    const terminal = terminalAt(node)
    await get(terminal.context, id, [], { list: true })
    expect(terminal.rows.map(({ status, path }) => `${status} ${path}`)).toEqual([
      'cache __pycache__/',
      'changed edited',
      'new empty/',
      'deleted gone',
      'new latest -> out/a.csv',
      'new out/a.csv',
      'new out/deep/b',
    ])
    const to = temporaryDirectory()
    await get(terminal.context, id, [], { to })
    expect(terminal.progress).toEqual([expect.stringMatching(/wrote 3 files .* --all/)])

    expect(await fetched(node, id, ['./out/deep/'])).toEqual({ 'out/deep/b': '2' })
    expect(await fetched(node, id, ['**/*.csv', '__pycache__'])).toEqual({ 'out/a.csv': '1', '__pycache__/c': '3' })
    await expect(fetched(node, id, ['typo'])).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
    const all = { edited: 'b', latest: '-> out/a.csv', 'out/a.csv': '1', 'out/deep/b': '2' }
    for (const _ of [1, 2]) expect(await fetched(node, id, [], { all: true, to })).toEqual(all)
    expect([statSync(join(to, 'out/a.csv')).mode & 0o777, readdirSync(join(to, 'empty'))]).toEqual([0o750, []])

    writeFileSync(join(to, 'edited'), 'mine')
    await expect(fetched(node, id, [], { all: true, to })).rejects.toMatchObject({ code: 'CONFLICT' })
    expect(treeOf(to)).toEqual({ ...all, edited: 'mine' })
    expect(await fetched(node, id, [], { all: true, to, force: true })).toEqual(all)
  })

  test('updates a file that it fetched while the job was running', async () => {
    const [node, { command, open }, to] = [await new Grid().add(0), gate(), temporaryDirectory()]
    const id = await start(node, { run: `printf 1 >log; ${command}; printf 2 >>log` })
    const context = { ...terminalAt(node).context, stateDir: temporaryDirectory() }
    const fetch = (): Promise<object> => get(context, id, ['log'], { to }).then(() => treeOf(to))
    await expect.poll(fetch, PATIENTLY).toEqual({ log: '1' })
    open()
    await statusOf(wait(context, [id]))
    expect(await fetch()).toEqual({ log: '12' })
  })
})

test('roost logs follows output that is redirected to files', async () => {
  const [node, { command, open }] = [await new Grid().add(0), gate()]
  const script = join(temporaryDirectory(), 'work.sh')
  writeFileSync(script, `echo one; echo oops >&2; ${command}; echo two`)
  const jdl = `[ Executable = "/bin/sh"; Arguments = "${script}"; StdOutput = "logs/it's out"; StdError = "err"; ]`
  const id = await start(node, jdl, 'job.jdl')
  const follower = terminalAt(node)
  const following = logs(follower.context, id, { follow: true })
  await expect.poll(() => follower.stdout(), PATIENTLY).toBe('one\n')
  expect((await logsOf(node, id)).stdout()).toBe('one\n')
  open()
  await following
  for (const terminal of [follower, await logsOf(node, id)])
    expect([terminal.stdout(), terminal.stderr()]).toEqual(['one\ntwo\n', 'oops\n'])
})

describe('after the loss of a worker', () => {
  /** Starts the only node with cores, and two others. */
  async function gridWith(settings: Grid['settings'] = {}) {
    const grid = new Grid()
    grid.settings = settings
    const worker = await grid.add(0)
    grid.settings = { cores: 0 }
    return { grid, worker, origin: await grid.add(1), third: await grid.add(2) }
  }

  test('every node serves the logs and results of an array, and later jobs start from them', async () => {
    const { grid, worker, origin, third } = await gridWith()
    const run = 'i=$ROOST_ARRAY_INDEX; [ $i = 2 ] || { echo $i; printf $i >part$i; }'
    const id = await finish(origin, { run, array: '1-3' })
    await grid.remove(worker)
    for (const node of [origin, third]) {
      expect((await logsOf(node, id)).stdout()).toBe('1\n3\n')
      expect(await fetched(node, id, [], { all: true })).toEqual({ '1/part1': '1', '3/part3': '3' })
    }
    grid.settings = {}
    const fresh = await grid.add(3)
    await grid.remove(third)
    const sum = await finish(fresh, { run: 'cat part* >sum', stage: { results: [id] } })
    expect(await fetched(fresh, sum, [], { all: true })).toEqual({ sum: '13' })
  })

  test('what was too large for the backup is named, and the rest is fetched', async () => {
    const { grid, worker, origin } = await gridWith({ resultBackup: '1KiB' })
    const id = await finish(origin, { run: 'seq 1000 | tee large; printf 1 >small; echo oops >&2' })
    await grid.remove(worker)
    const [to, terminal] = [temporaryDirectory(), terminalAt(origin)]
    await expect(fetched(origin, id, [], { all: true, to })).rejects.toMatchObject({
      code: 'RESULTS_UNAVAILABLE',
      message: expect.stringMatching(/"large".*3893 bytes.*too large/),
    })
    expect(treeOf(to)).toEqual({ small: '1' })
    await expect(logs(terminal.context, id, {})).rejects.toThrow('stdout was too large')
    expect([terminal.stdout().slice(-9), terminal.stderr()]).toEqual(['999\n1000\n', 'oops\n'])
  })

  test('only the owner can read a backup', async () => {
    const { grid, worker, origin } = await gridWith()
    const id = await finish(origin, { run: 'echo sesame | tee sesame' })
    await grid.remove(worker)
    const unitId = `${id}.1.0`
    const files = [{ unitId, name: 'sesame', bytes: 7 }]
    const post = {
      method: 'POST',
      body: JSON.stringify({ node: worker.id, replica: origin.id, unitIds: [unitId], files, ...files[0] }),
    }
    const requests = {
      [`/jobs/${id}/results/list`]: post,
      [`/jobs/${id}/results/files`]: post,
      [`/jobs/${id}/results/file`]: post,
      [`/units/${unitId}/backup/output?node=${worker.id}`]: {},
    }
    for (const user of [USER, OUTSIDER])
      for (const [path, init] of Object.entries(requests)) {
        const signed = await readingHeaders(terminalAt(origin, user).context, id)
        const request = new Request(`http://node${path}`, {
          ...init,
          headers: { ...signed, 'content-type': 'application/json' },
        })
        const text = await (await origin.surface(request, { via: 'socket' })).text()
        expect([text.includes('sesame'), text.includes('only its owner')]).toEqual([user === USER, user !== USER])
      }
  })
})
