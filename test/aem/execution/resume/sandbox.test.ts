import { execSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { decodeManifest } from '../../../../aem/data/folders/index.ts'
import type { UnitUser } from '../../../../aem/execution/index.ts'
import { captureSandbox, restoreSandbox, type SandboxEntry } from '../../../../aem/execution/resume/index.ts'
import { temporaryDirectory } from '../fixture.ts'
import { listingOf, variedSandbox } from './sandbox-fixture.ts'

async function restored(entries: readonly SandboxEntry[], chunks = new Map<string, Buffer>(), user?: UnitUser) {
  const work = temporaryDirectory()
  const manifest = await decodeManifest([Buffer.from(entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''))], 2)
  await restoreSandbox(work, manifest, {
    user,
    read: (hash) => chunks.get(hash)!,
    signal: new AbortController().signal,
  })
  return work
}

async function moved(work: string, user?: UnitUser): Promise<string> {
  const chunks = new Map<string, Buffer>()
  const write = async (chunk: Uint8Array, sha256: string): Promise<void> => void chunks.set(sha256, Buffer.from(chunk))
  return restored(await captureSandbox(work, { user, write }), chunks, user)
}

test('restores names, contents, modes, exact times, links, pipes and holes, but no sockets', async () => {
  const before = variedSandbox()
  execSync('mkfifo -m 640 state/pipe', { cwd: before })
  const server = createServer().listen(join(before, 'socket'))
  await once(server, 'listening')
  const after = await moved(before).finally(() => server.close())
  rmSync(join(before, 'socket'), { force: true })
  expect(listingOf(after)).toBe(listingOf(before))
  expect(statSync(join(after, 'sparse')).blocks * 512).toBeLessThan(2 * 1024 ** 2)
})

test('fails for a missing sandbox, and for a file that changes', async () => {
  const work = temporaryDirectory()
  writeFileSync(join(work, 'state'), 'one')
  const write = async (): Promise<void> => writeFileSync(join(work, 'state'), 'three')
  await expect(captureSandbox(work, { user: undefined, write })).rejects.toThrow('state: it changed')
  await expect(moved(join(work, 'gone'))).rejects.toMatchObject({ code: 'UNIT_FAILED' })
})

test.each(['way/secret', '../secret', 'way'])('makes no hard link to %s', async (sameAs) => {
  const outside = temporaryDirectory()
  writeFileSync(join(outside, 'secret'), '')
  const common = { mode: 0o600, mtimeMs: 1 }
  const entries: SandboxEntry[] = [
    { ...common, type: 'link', path: 'way', target: outside },
    { ...common, type: 'file', path: 'stolen', size: 0, chunks: [], sameAs },
  ]
  await expect(restored(entries)).rejects.toMatchObject({ code: 'MESSAGE_MALFORMED' })
  expect([readdirSync(outside), statSync(join(outside, 'secret')).nlink]).toEqual([['secret'], 1])
})

test.runIf(process.getuid?.() === 0)(
  "another user's sandbox has only what that user may read, and stays theirs",
  async () => {
    const [work, user] = [temporaryDirectory(), { uid: 1_900_000_123, gid: 1_900_000_123 }]
    writeFileSync(join(work, 'secret of root'), 'x', { mode: 0o600 })
    await expect(moved(work, user)).rejects.toThrow('secret of root')
    chownSync(join(work, 'secret of root'), user.uid, user.gid)
    expect(statSync(join(await moved(work, user), 'secret of root')).uid).toBe(user.uid)
  },
)
