import { execFileSync } from 'node:child_process'
import { chmodSync, chownSync, mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { packSandbox, unpackSandbox } from '../../../aem/execution/staging/sandbox-archive.ts'
import { temporaryDirectory } from './fixture.ts'

function sandboxes(): { before: string; after: string; file: string } {
  const root = temporaryDirectory()
  const [before, after] = [join(root, 'before'), join(root, 'after')]
  for (const path of [before, after]) mkdirSync(path, { mode: 0o700 })
  return { before, after, file: join(root, 'archive') }
}

const listing = (path: string): string =>
  execFileSync('sh', ['-c', 'find . -printf "%p %y %m %s %TY-%Tm-%Td %TT %l\\n" | sort'], {
    cwd: path,
    encoding: 'utf8',
  })

test('restores names, contents, modes, times and links', async () => {
  const { before, after, file } = sandboxes()
  mkdirSync(join(before, 'state/deep'), { recursive: true })
  writeFileSync(join(before, 'state/deep/step -ü\n7'), 'seven')
  writeFileSync(join(before, 'run.sh'), '#!/bin/sh\n')
  chmodSync(join(before, 'run.sh'), 0o750)
  symlinkSync('/etc/passwd', join(before, 'outside'))
  execFileSync('mkfifo', [join(before, 'pipe')])
  const server = createServer().listen(join(before, 'socket'))
  await once(server, 'listening')
  const { bytes, sha256 } = await packSandbox(before, file, undefined)
  expect({ bytes, sha256 }).toEqual({
    bytes: statSync(file).size,
    sha256: createHash('sha256').update(readFileSync(file)).digest('hex'),
  })
  await unpackSandbox(file, after, undefined)
  // Sockets are not archived.
  expect(listing(after)).toBe(listing(before).replace(/^.\/socket .*\n/m, ''))
  server.close()
})

test('reports a corrupt archive and a missing sandbox', async () => {
  const { after, file } = sandboxes()
  writeFileSync(file, 'no archive at all '.repeat(100))
  await expect(unpackSandbox(file, after, undefined)).rejects.toMatchObject({ code: 'UNIT_FAILED' })
  await expect(packSandbox(join(after, 'gone'), file, undefined)).rejects.toMatchObject({ code: 'UNIT_FAILED' })
})

test.runIf(process.getuid?.() === 0)("another user's sandbox is read and written as that user", async () => {
  const { before, after, file } = sandboxes()
  const user = { uid: 1_900_000_123, gid: 1_900_000_123 }
  for (const path of [before, after]) chownSync(path, user.uid, user.gid)
  writeFileSync(join(before, 'secret of root'), 'x', { mode: 0o600 })
  await expect(packSandbox(before, file, user)).rejects.toThrow(/secret of root/)
  chownSync(join(before, 'secret of root'), user.uid, user.gid)
  await packSandbox(before, file, user)
  await unpackSandbox(file, after, user)
  expect(statSync(join(after, 'secret of root')).uid).toBe(user.uid)
})
