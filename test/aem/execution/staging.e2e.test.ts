import { readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'
import { writeTree } from './layout.ts'
import { ODD_NAMES } from './odd-names.ts'

const [here, there] = [new Machine({ ROOST_NAME: 'here' }), new Machine({ ROOST_NAME: 'there' })]
beforeAll(async () => {
  await here.up()
  await there.up('--join', (await here.json('invite')).ticket)
  await until('both machines are up', async () => (await here.ask('/status')).nodes.alive === 2)
  await here.json('fs', 'mk', 'home')
})
afterAll(() => Promise.all([here.end(), there.end()]))

/** Runs a job, by default on the other machine, and returns its id. */
async function runJob(fields: object, status = 0): Promise<string> {
  writeFileSync(join(here.home, 'job.json'), JSON.stringify({ where: 'Name == "there"', ...fields }))
  const { id } = await here.json('submit', 'job.json')
  const outcome = await here.run('wait', id)
  expect(outcome.status, outcome.stdout + outcome.stderr).toBe(status)
  return id
}

const read = (...path: string[]): string => readFileSync(join(here.home, ...path), 'utf8')

test('odd names survive stage.in, stage.to, stage.from and roost get, for small and large files', async () => {
  const contentOf = (name: string): string => (name === '\n' ? name.repeat(1_200_000) : name)
  writeTree(here.home, Object.fromEntries(ODD_NAMES.map((name) => [name, contentOf(name)])))
  const first = await runJob({ run: 'true', stage: { in: ODD_NAMES, out: ['*'], to: 'home:/odd' } })
  await here.json('get', first, '--to', 'direct')
  const from = Object.fromEntries(ODD_NAMES.map((name) => [`sandbox/${name}`, `job:${first}/${name}`]))
  const stage = { from: { ...from, volume: 'home:/odd' }, out: ['**'] }
  await here.json('get', await runJob({ run: 'true', where: 'Name == "here"', stage }))
  for (const way of ['direct', 'sandbox', 'volume']) {
    expect(readdirSync(join(here.home, way)).toSorted(), way).toEqual(ODD_NAMES.toSorted())
    expect(
      ODD_NAMES.filter((name) => read(way, name) !== contentOf(name)),
      way,
    ).toEqual([])
  }
})

test('what is private in a job, or in the volume that it came from, is private in its outputs', async () => {
  const run = 'umask 022; mkdir d; mkdir -m 700 p; touch d/open d/key p/f; chmod 600 d/key'
  await runJob({ run, stage: { out: ['d', 'p'], to: 'home:/modes', upload: { 'd/key': 'home:/key' } } })
  const from = { in: 'home:/modes' }
  await runJob({ run: 'umask 022; cp -r in out', stage: { from, out: ['out'], to: 'home:/copied' } })
  const modes = { 'modes/d/open': 0o644, 'modes/d/key': 0o600, 'modes/p': 0o700, 'modes/p/f': 0o600, key: 0o600 }
  const copied = { 'copied/out/d/open': 0o755, 'copied/out/d/key': 0o700, 'copied/out/p/f': 0o700 }
  for (const [path, mode] of Object.entries({ ...modes, ...copied }))
    expect(await here.json('fs', 'stat', `home:/${path}`), path).toMatchObject({ mode })
})

test('a name that is not UTF-8 fails stage.to and roost get, which still fetches the other files', async () => {
  const run = String.raw`echo fine >good; touch "$(printf 'caf\351')"`
  const id = await runJob({ run, stage: { out: ['*'], to: 'home:/latin' } }, 73)
  expect(await here.run('get', id)).toMatchObject({ status: 1, stderr: expect.stringContaining('not valid UTF-8') })
  expect(read('good')).toBe('fine\n')
})

test('roost get fetches directories, fails for a missing file, and --force replaces a link instead of its target', async () => {
  const id = await runJob({
    run: 'mkdir results; echo in >results/.a; echo new >link',
    stage: { out: ['results', 'link', 'absent'] },
  })
  writeTree(here.home, { target: 'old' })
  symlinkSync('target', join(here.home, 'link'))
  const { status, stderr } = await here.run('get', id, '--force')
  expect(stderr).toContain('output file "absent" was not found')
  expect([status, read('results/.a'), read('link'), read('target')]).toEqual([3, 'in\n', 'new\n', 'old'])
})

test('roost get fetches more files than fit in one request', async () => {
  await here.json('get', await runJob({ run: 'touch $(seq 1001)', stage: { out: ['*'] } }), '--to', 'many')
  expect(readdirSync(join(here.home, 'many'))).toHaveLength(1_001)
})
