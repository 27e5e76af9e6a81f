import { execSync } from 'node:child_process'
import { closeSync, mkdirSync, openSync, readdirSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CHUNK_BYTES, decodeManifest, encodeManifest, sha256Of } from '../../../../aem/data/folders/index.ts'
import { differenceOf, recordBaseline, sealResults } from '../../../../aem/execution/results/index.ts'
import { savedName, SavedStores } from '../../../../aem/service/resume/saved-stores.ts'
import { applyChanges, captureChanges, OpenFiles, type Capture } from '../../../../aem/execution/resume/index.ts'
import { temporaryDirectory } from '../fixture.ts'

/** Creates a sandbox whose inputs a shell command makes. This process plays its unit. */
async function sandboxWith(inputs = 'true') {
  const path = temporaryDirectory()
  const work = join(path, 'work')
  const tmp = join(path, 'tmp')
  mkdirSync(work)
  mkdirSync(tmp)
  const env = { ...process.env, HOME: join(tmp, '.home') }
  const sh = (command: string): string => execSync(command, { cwd: work, encoding: 'utf8', env })
  sh(inputs)
  await recordBaseline({ path, work })
  const chunks = new Map<string, Uint8Array>()
  let earlier: Capture | undefined
  return {
    path,
    work,
    tmp,
    sh,
    open(name: string, flags: string): number {
      const fd = openSync(join(work, name), flags)
      onTestFinished(() => closeSync(fd))
      return fd
    },
    async capture({ onWrite = (_chunk: Uint8Array): unknown => undefined, bytesMax = Infinity } = {}) {
      const write = async (chunk: Uint8Array): Promise<void> => {
        chunks.set(sha256Of(chunk), chunk)
        onWrite(chunk)
      }
      const openFiles = new OpenFiles(work, () => [process])
      return (earlier = await captureChanges({ path, work, tmp }, { earlier, openFiles, bytesMax, write }))
    },
    async restoreTo(other: { path: string; work: string; tmp: string }): Promise<void> {
      const manifest = await decodeManifest([...encodeManifest(earlier!.entries).chunks.values()].slice(0, -1))
      await applyChanges(other, [manifest], { read: (name) => chunks.get(name)!, signal: new AbortController().signal })
    },
  }
}

async function restored(sandbox: Awaited<ReturnType<typeof sandboxWith>>, inputs?: string) {
  const next = await sandboxWith(inputs)
  await sandbox.restoreTo(next)
  return next
}

test('every kind of change survives two moves, and still counts as a result', async () => {
  const inputs =
    'mkdir -p gone/deep was-dir; for f in same edited removed was-file gone/deep/a was-dir/b; do echo in >$f; done'
  const first = await sandboxWith(inputs)
  first.sh(`echo more >>edited; rm -r removed gone was-file was-dir; mkdir -p was-file empty repo/.git; echo x >was-dir
    echo y >was-file/é; echo z >repo/.git/HEAD; ln -s same link; touch tool; chmod 750 tool`)
  const results = [...(await sealResults(first))]
  await first.capture()
  const second = await restored(first, inputs)
  await second.capture()
  const third = await restored(second, inputs)
  const list = "find . -printf '%p %y %l\\n' -type f -printf '%p %m\\n' | sort; grep -r . . | sort"
  expect(third.sh(list)).toBe(first.sh(list))
  expect([...(await differenceOf(third)).entries]).toMatchObject(results.map(({ type, name }) => ({ type, name })))
})

test('a temporary home moves too, without caches, credentials or other temporary files', async () => {
  const first = await sandboxWith('mkdir ~')
  first.sh(`cd; mkdir -p src/.git src/__pycache__ .ssh .vscode-server; ln -s /etc .cache; ln -s src/a.py link
    for f in notes src/a.py src/.git/HEAD src/__pycache__/a .ssh/id .netrc .vscode-server/x ../scratch; do echo $f >$f; done`)
  await first.capture()
  const second = await restored(first, 'mkdir ~')
  second.sh('rm ~/notes')
  await second.capture()
  const list = 'cd ~/..; find . ! -type d | sort; cat ~/link'
  expect(second.sh('find . ! -name .')).toBe('')
  expect((await restored(first, 'mkdir ~')).sh('cat ~/notes')).toBe('notes\n')
  expect((await restored(second, 'mkdir ~')).sh(list)).toBe(
    './.home/link\n./.home/src/.git/HEAD\n./.home/src/a.py\nsrc/a.py\n',
  )
})

test('a large directory in the home is named, and keeps neither the sandbox nor the rest from moving', async () => {
  const sandbox = await sandboxWith('mkdir ~')
  sandbox.sh('echo result >out; cd; echo typed >notes; mkdir conda; head -c 5000 /dev/zero >conda/lib')
  const { skipped } = await sandbox.capture({ bytesMax: 1_000 })
  expect(skipped).toEqual([expect.stringMatching(/^~\/conda \(there is no room for its/)])
  expect((await restored(sandbox, 'mkdir ~')).sh('cat out ~/notes; ls ~')).toBe('result\ntyped\nnotes\n')
})

test('a home that the unit has replaced with a link is not followed', async () => {
  const sandbox = await sandboxWith('mkdir ../private; echo secret >../private/key; ln -s ../private ~')
  expect((await sandbox.capture()).entries).toEqual([])
})

test('only changed chunks are stored again', async () => {
  const sandbox = await sandboxWith()
  sandbox.sh(`yes | head -c ${CHUNK_BYTES} >big; echo a >small`)
  await sandbox.capture()
  sandbox.sh('echo tail >>big')
  const sizes: number[] = []
  await sandbox.capture({ onWrite: ({ length }) => sizes.push(length) })
  expect(sizes).toEqual([5])
})

test('a half-written file keeps the earlier version of all files, and only its own if it stays open', async () => {
  const sandbox = await sandboxWith('echo input >given')
  sandbox.sh('echo good >state; echo one >log')
  await sandbox.capture()
  for (const name of ['state', 'given']) writeSync(sandbox.open(name, 'w'), 'the first half')
  writeSync(sandbox.open('log', 'a'), 'two\n')
  for (const log of ['one\n', 'one\ntwo\n']) {
    expect((await sandbox.capture()).unsettled).toEqual(['given', 'state'])
    expect((await restored(sandbox, 'echo input >given')).sh('cat given state log')).toBe(`input\ngood\n${log}`)
  }
})

test('a new open log holds back the files written after it for one round, and then grows', async () => {
  const sandbox = await sandboxWith()
  const log = sandbox.open('log', 'a')
  const found: string[] = []
  for (const item of ['1', '2', '3']) {
    writeSync(log, item)
    sandbox.sh(`printf ${item} >>done`)
    await sandbox.capture()
    found.push((await restored(sandbox)).sh('find . -type f -exec cat {} +'))
  }
  expect(found).toEqual(['', '1212', '123123'])
})

test('a half-written new file is left out if no other was written after it', async () => {
  const sandbox = await sandboxWith()
  sandbox.sh("echo good >frame-1; touch -d '1 minute ago' frame-1")
  writeSync(sandbox.open('frame-2', 'w'), 'half')
  await sandbox.capture()
  expect((await restored(sandbox)).sh('ls')).toBe('frame-1\n')
})

test('files that are replaced during every read are saved as they were at one moment', async () => {
  const sandbox = await sandboxWith()
  let step = ''
  const advance = (): string => sandbox.sh(`for f in a b; do echo "$f"${(step += 'x')} >t; mv t $f; done`)
  advance()
  await sandbox.capture({ onWrite: advance })
  expect((await restored(sandbox)).sh('cat a b')).toMatch(/^a(x+)\nb\1\n$/)
})

test('a file that changes while it is read keeps its earlier version', async () => {
  const sandbox = await sandboxWith()
  sandbox.sh('echo good >state')
  await sandbox.capture()
  sandbox.sh('echo torn >state')
  await sandbox.capture({ onWrite: (chunk) => writeFileSync(join(sandbox.work, 'state'), `${chunk}more`) })
  expect((await restored(sandbox)).sh('cat state')).toBe('good\n')
})

test('a removed file stays while its successor is being written', async () => {
  const sandbox = await sandboxWith()
  sandbox.sh('echo good >epoch-1')
  await sandbox.capture()
  sandbox.sh('rm epoch-1')
  writeSync(sandbox.open('epoch-2', 'w'), 'half')
  await sandbox.capture()
  expect((await restored(sandbox)).sh('ls')).toBe('epoch-1\n')
})

test('nothing is written or deleted through a link among the inputs', async () => {
  const outside = await sandboxWith('touch kept')
  const sandbox = await sandboxWith('mkdir a; touch a/kept')
  sandbox.sh('rm a/kept; touch a/new')
  await sandbox.capture()
  expect((await restored(sandbox, `ln -s ${outside.work} a`)).sh('ls a')).toBe('new\n')
  expect(outside.sh('ls')).toBe('kept\n')
})

test('files that are too large or cannot be named are reported', async () => {
  const sandbox = await sandboxWith()
  sandbox.sh(`echo 12345 >big; touch "$(printf 'a\\377')"`)
  await expect(sandbox.capture({ bytesMax: 5 })).rejects.toThrow('plugins.aem.checkpoints')
  expect((await sandbox.capture()).skipped).toEqual([expect.stringContaining('not valid UTF-8')])
})

test("a job's store keeps only pinned snapshots, and disappears with the last", async () => {
  const [root, pins] = [temporaryDirectory(), new Set(['2'])]
  const stores = new SavedStores(root, { bytesMax: () => 1e6, isPinned: (_job, pin) => pins.has(pin) })
  const snapshots = [1, 2].map((mtimeMs) => encodeManifest([{ type: 'directory', path: 'a', mode: 0, mtimeMs }]))
  await stores.use('job', async (store) => {
    for (const [at, { sha256, chunks }] of snapshots.entries()) {
      await store.write(savedName(sha256), [...chunks.values()])
      await stores.sweep()
      store.touch(savedName(sha256), String(at + 1))
    }
  })
  await stores.sweep()
  const missing = await stores.use('job', (store) =>
    Promise.all(snapshots.map(({ sha256 }) => store.missing(savedName(sha256)))),
  )
  expect(missing.map(({ chunks }) => chunks.length)).toEqual([1, 0])
  pins.clear()
  await stores.sweep()
  expect(readdirSync(root)).toEqual([])
})
