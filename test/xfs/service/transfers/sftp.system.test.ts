import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { copy } from '../../../../xfs/service/transfers/copying.ts'
import { makeConflictingTrees, readTree } from '../../conflicting-trees.ts'
import { accountOf, SftpSite } from '../../../../xfs/service/transfers/sites/sftp/index.ts'
import { hasSshd, startSshd, type SshHost } from '../../../support/sshd.ts'

const { signal } = new AbortController()

/** Uses a real OpenSSH server and this machine's `ssh` client. */
describe.skipIf(!hasSshd)('an SFTP site (needs sshd)', () => {
  const home = mkdtempSync(join(tmpdir(), 'roost-sftp-'))
  const path = process.env['PATH']
  let host: SshHost
  let site: SftpSite
  beforeAll(async () => {
    host = await startSshd()
    process.env['PATH'] = `${host.path}:${path}`
    site = new SftpSite(accountOf(new URL(host.url)))
  })
  afterAll(() => {
    process.env['PATH'] = path
    site.close()
    host.end()
    rmSync(home, { recursive: true, force: true })
  })

  test('writes, replaces and reads files of any size', async () => {
    const temporaryPath = join(home, '.aside')
    for (const length of [0, 1, 32_768, 3_000_001]) {
      const content = randomBytes(length)
      await site.write(join(home, 'file'), cut(content), { mode: 0o640, temporaryPath, signal })
      expect(readFileSync(join(home, 'file')).equals(content)).toBe(true)
      const { sizeBytes, bytes } = await site.open(join(home, 'file'))
      expect(sizeBytes).toBe(length)
      expect((await buffer(bytes)).equals(content)).toBe(true)
    }
    expect(readdirSync(home)).toEqual(['file'])
  })

  test('creates and lists directories and links', async () => {
    await site.makeDirectory(join(home, 'tree'), 0o750)
    await site.makeLink(join(home, 'tree/link'), '../file')
    await site.makeLink(join(home, 'tree/link'), '../file')
    for (let number = 0; number < 300; number++) writeFileSync(join(home, 'tree', `file ${number}`), '')
    const found = await Readable.from(site.list(join(home, 'tree'))).toArray()
    expect(found).toHaveLength(301)
    expect(found.find(({ name }) => name === 'link')).toMatchObject({ type: 'link' })
    expect(await site.readLink(join(home, 'tree/link'))).toBe('../file')
    const directory = { type: 'directory', mode: 0o750, modifiedMs: 1e12 } as const
    await site.setMetadata(join(home, 'tree'), directory)
    expect(await site.lookup(join(home, 'tree'))).toEqual(directory)
    expect(await site.lookup(join(home, 'tree/absent'))).toBeUndefined()
    await site.makeDirectory(join(home, 'tree'), 0o750)
    await site.makeLink(join(home, 'elsewhere'), 'tree')
    await expect(site.makeDirectory(join(home, 'elsewhere'), 0o750)).rejects.toMatchObject({ code: 'TRANSFER_FAILED' })
  })

  test('a tree copy replaces entries of every type, and reports names that are not UTF-8', async () => {
    const [source, destination] = [join(home, 'source'), join(home, 'destination')]
    makeConflictingTrees(source, destination)
    writeFileSync(join(source, 'a\n\\?#%'), 'odd')
    const expected = { ...readTree(destination), tree: readTree(source) }
    writeFileSync(Buffer.from(join(source, 'café'), 'latin1'), '')
    const progress = { size() {}, bytes() {}, file() {}, skip() {} }
    const copying = copy(
      { site, path: source, displayName: source },
      { site, path: join(destination, 'tree'), displayName: destination },
      {
        isRecursive: true,
        isMove: false,
        isForced: false,
        isNameDerived: true,
        temporaryPath: join(home, '.aside'),
        progress,
        signal,
      },
    )
    await expect(copying).rejects.toThrow(String.raw`caf\xe9`)
    expect(readTree(destination)).toEqual(expected)
  })

  test('reports a missing file and a failed login', async () => {
    await expect(site.open(join(home, 'absent'))).rejects.toMatchObject({ code: 'ENOENT' })
    const unknownUser = new SftpSite(accountOf(new URL(host.url.replace('//', '//nobody-here-'))))
    await expect(unknownUser.lookup('/')).rejects.toMatchObject({
      code: 'HOST_UNREACHABLE',
      message: expect.stringContaining('Permission denied'),
    })
  })
})

test('rejects URLs with a password or with parts that ssh would parse as options', () => {
  for (const url of ['sftp://-oProxyCommand=touch%20x/', 'sftp://-l@host/', 'sftp://user:secret@host/'])
    expect(() => accountOf(new URL(url))).toThrow(expect.objectContaining({ code: 'USAGE' }))
})

/** Yields data in parts that are not aligned with any buffer size. */
async function* cut(bytes: Uint8Array): AsyncGenerator<Uint8Array, void, void> {
  for (let at = 0; at < bytes.length; at += 100_003) yield bytes.subarray(at, at + 100_003)
}
