import { execSync } from 'node:child_process'
import { existsSync, globSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { sha256Of } from '../../aem/data/folders/index.ts'
import { restoreSandbox } from '../../aem/execution/resume/index.ts'
import { savedName, SavedStores } from '../../aem/service/resume/saved-stores.ts'
import { storeCheckpointsAsSnapshots } from '../../migrations/data/005-store-checkpoints-as-snapshots.ts'
import { failCalls } from '../aem/data/failing-disk.ts'
import { temporaryDirectory } from '../aem/execution/fixture.ts'
import { listingOf, variedSandbox } from '../aem/execution/resume/sandbox-fixture.ts'

const JOB_ID = 'a'.repeat(26)

function archiveOf(cwd: string, options = '.'): Buffer {
  const env = { ...process.env, LC_ALL: 'C' }
  return execSync(`tar --create --file=- --format=posix ${options}`, { cwd, env, maxBuffer: 1e8, stdio: 'pipe' })
}

/** Stores an archive as checkpoint 2 of unit 1 of element 7, as release 0.4 did. */
function store(data: Buffer, { dataDir = temporaryDirectory(), sha256 = sha256Of(data) } = {}) {
  const directory = join(dataDir, 'plugins/aem/inputs', JOB_ID, 'checkpoints')
  const archive = join(directory, `7-2-1-${sha256}`)
  mkdirSync(directory, { recursive: true })
  writeFileSync(archive, data)
  return { dataDir, archive }
}

async function restored(dataDir: string): Promise<string> {
  const limits = { savedBytesMax: () => 0, checkpointBytesMax: () => 0, isPinned: () => true }
  const stores = new SavedStores(join(dataDir, 'plugins/aem/saved'), limits)
  const [jobId, work] = [`${JOB_ID}_7`, temporaryDirectory()]
  const name = savedName(
    (await stores.findComplete({ jobId, checkpoint: 2, place: 1, isWhole: true }, undefined))!.sha256,
  )
  await stores.use(jobId, async (chunks) => {
    const options = { user: undefined, signal: new AbortController().signal }
    await restoreSandbox(work, await chunks.manifest(name), { ...options, read: (hash) => chunks.read(name, hash) })
  })
  return listingOf(work)
}

const chunksIn = (dataDir: string): string[] => globSync(`${dataDir}/plugins/aem/saved/*/files/chunks/?/*`)

test('converts an archive to a snapshot of the same sandbox, also after a kill that cut a chunk short', async () => {
  const sandbox = variedSandbox()
  const { dataDir, archive } = store(archiveOf(sandbox))
  const data = readFileSync(archive)
  await storeCheckpointsAsSnapshots(dataDir)
  expect([existsSync(archive), await restored(dataDir)]).toEqual([false, listingOf(sandbox)])
  writeFileSync(
    chunksIn(dataDir).find((path) => statSync(path).size > 1)!,
    'x',
  )
  await storeCheckpointsAsSnapshots(store(data, { dataDir }).dataDir)
  expect(await restored(dataDir)).toBe(listingOf(sandbox))
})

test('leaves the archive and nothing else on a full disk, and converts it later', async () => {
  const sandbox = variedSandbox()
  const { dataDir, archive } = store(archiveOf(sandbox))
  const fault = failCalls('writeFileSync', 'ENOSPC', (path) => path.includes('/uses/'))
  await expect(storeCheckpointsAsSnapshots(dataDir)).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect([existsSync(archive), chunksIn(dataDir)]).toEqual([true, []])
  fault.repair()
  await storeCheckpointsAsSnapshots(dataDir)
  expect(await restored(dataDir)).toBe(listingOf(sandbox))
})

test.each<[string, (sandbox: string) => ReturnType<typeof store>]>([
  ['has another hash', (sandbox) => store(archiveOf(sandbox), { sha256: '0'.repeat(64) })],
  ['is cut short', (sandbox) => store(archiveOf(sandbox).subarray(0, 5_000_000))],
  ['leads upwards', (sandbox) => store(archiveOf(sandbox, '-P --transform=s,^,../, run.sh'))],
  ['leads through a link', (sandbox) => store(archiveOf(sandbox, '--transform=s,run,outside/run, outside run.sh'))],
])('leaves an archive that %s as it is', async (_, prepare) => {
  const { dataDir, archive } = prepare(variedSandbox())
  await storeCheckpointsAsSnapshots(dataDir)
  expect([existsSync(archive), chunksIn(dataDir)]).toEqual([true, []])
})
