import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { HostCapabilities } from '../../../aem/execution/index.ts'
import type { UnitOrder } from '../../../aem/protocol/index.ts'
import { orderFor, run, startLauncher, temporaryDirectory, text, type Started } from './fixture.ts'
import { isolators } from './isolators.ts'
import { until } from './processes.ts'

const folder = { here: true }
const isolator = isolators[0]?.isolator

function startWithCaches(capabilities: HostCapabilities = {}): Started {
  return startLauncher({ capabilities, caches: { root: join(temporaryDirectory(), 'caches') } })
}

async function outputOf(
  started: Started,
  owner: string,
  script: string,
  changes?: Partial<UnitOrder>,
): Promise<string> {
  const order = orderFor(`cd ~/.cache && ${script}`, { owner, folder, ...changes })
  await run(started, order)
  const output = text(started, order.unitId) + text(started, order.unitId, 'stderr')
  await started.launcher.forget(order.unitId)
  return output
}

test.skipIf(!isolator || process.getuid?.() !== 0)('a cache follows its member, not the user id', async () => {
  const started = startWithCaches({ isolator, users: { self: 'owner', ids: { first: 70_000, last: 70_001 } } })
  const outside = join(temporaryDirectory(), 'file')
  writeFileSync(outside, '')
  expect(await outputOf(started, 'ana', `id -u; echo one >model; ln -s ${outside} link`)).toBe('70000\n')
  expect(await outputOf(started, 'ben', 'id -u; ls')).toBe('70000\n')
  await run(started, orderFor('true', { owner: 'ben' }))
  expect(await outputOf(started, 'ana', 'id -u; echo two >>model; cat model')).toBe('70001\none\ntwo\n')
  expect(statSync(outside).uid).toBe(0)
})

test.skipIf(!isolator)('a unit that is not isolated does not get what an isolated one has cached', async () => {
  const started = startWithCaches({ isolator })
  expect(await outputOf(started, 'ana', 'touch model; ls', { isolate: { network: false } })).toBe('model\n')
  expect(await outputOf(started, 'ana', 'ls')).toBe('')
})

test.skipIf(!isolator || process.getuid?.() !== 0)('untrusted code has a cache of its own', async () => {
  const started = startWithCaches({ isolator, users: { self: 'owner', ids: { first: 70_000, last: 70_001 } } })
  for (const origin of [{}, { writtenBy: 'node' }]) {
    expect(await outputOf(started, 'ana', 'touch token; ls', origin)).toBe('token\n')
    expect(await outputOf(started, 'ana', 'touch code; ls', { ...origin, isolate: { network: true } })).toBe('code\n')
    expect(await outputOf(started, 'ana', 'ls', origin)).toBe('token\n')
  }
})

test('the least recently used cache goes first, and one in use only if it must', async () => {
  const started = startWithCaches()
  const busy = orderFor('cd ~/.cache; echo x >model; ls; while [ -e model ]; do sleep 0.05; done', {
    owner: 'cy',
    folder,
  })
  await started.launcher.start(busy)
  await until(() => text(started, busy.unitId) !== '')
  for (const owner of ['ben', 'ana']) await outputOf(started, owner, 'echo x >model')
  await started.launcher.shrinkMemberCaches(1, 1)
  const listings = await Promise.all(['ana', 'ben', 'cy'].map((owner) => outputOf(started, owner, 'ls')))
  expect(listings).toEqual(['model\n', '', 'model\n'])
  await started.launcher.shrinkMemberCaches(1e9, 1e9)
  expect(await started.exitOf(busy.unitId)).toEqual({ kind: 'exited', code: 0 })
})

test('files left in HOME and $TMPDIR are named once, except caches, settings and locks', async () => {
  const started = startWithCaches()
  const inHome = 'cd; mkdir out .config .runs; touch out/model.pt .runs/log .config/a .cache/b'
  const inTmp = 'cd $TMPDIR; mkdir pip-1; touch lock; echo 1 | tee state pip-1/a'
  const order = orderFor(`${inHome}; ${inTmp}`, { folder })
  await run(started, order)
  await startLauncher({ root: started.root }).launcher.recover()
  expect(text(started, order.unitId, 'stderr').match(/not fetched: .*|`.*`/g)).toEqual([
    'not fetched: ~/out/model.pt, /tmp/state, ~/.runs/log',
    `\`roost get ${order.jobId} '~' /tmp\``,
  ])
})

test.each([{ folder }, {}])("files beside the sandbox are named once, and are none of roost's: %j", async (changes) => {
  const started = startWithCaches()
  const names = 'results baseline stdout stderr exit tmp log order usage grid lease verdict confinement'
  const script = `set -e; for up in .. ../.. ../../..; do for name in ${names}; do mkdir $up/$name; done; done
    echo 1 >../results/a.txt; (cd ../..; echo 2 >b.txt); echo ok`
  const order = orderFor(script, changes)
  await run(started, order)
  await startLauncher({ root: started.root }).launcher.recover()
  const stderr = text(started, order.unitId, 'stderr')
  expect(text(started, order.unitId)).toBe('ok\n')
  expect(stderr.match(/not fetched: .*/g)).toEqual(['not fetched: ../results/a.txt, ../../b.txt'])
  expect(readFileSync(join(/`\.\.` is (.+) on /.exec(stderr)![1]!, 'results/a.txt'), 'utf8')).toBe('1\n')
})
