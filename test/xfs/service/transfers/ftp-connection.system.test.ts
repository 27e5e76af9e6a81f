import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import type { FileServer, ServerAccess } from '../../../../overlay/contract/index.ts'
import { connectToServer } from '../../../../xfs/service/transfers/file-server.ts'
import { writeTree } from '../../../aem/execution/layout.ts'
import { FTP_PASSWORD, hasFtpd, startFtpd, type FtpHost } from '../../../support/ftpd.ts'

const { signal } = new AbortController()
const LARGE = 'roost'.repeat(1_000_000)

const read = async (server: FileServer, path: string): Promise<string> =>
  text((await server.open(path)).read(0, signal))
const write = (server: FileServer, path: string, content: string): Promise<void> =>
  server.write(path, { bytes: Readable.from(content), sizeBytes: content.length, mode: 0o644, signal })

describe.skipIf(!hasFtpd)('an FTP connection', () => {
  let root: string
  let ftpd: FtpHost
  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), 'roost-ftp-'))
    for (const name of ['a', 'cut', 'grow', 'drop', 'echo', 'kept/a', 'tree/a']) writeTree(root, { [name]: 'whole' })
    writeTree(root, { large: LARGE })
    ftpd = await startFtpd(root)
  })
  afterAll(() => {
    ftpd.end()
    rmSync(root, { recursive: true })
  })

  async function connect(access: Partial<ServerAccess> = {}): Promise<FileServer> {
    const login = { user: 'ada', secret: FTP_PASSWORD, isOutsideOnly: false, ...access }
    const server = await connectToServer(`ftp://${ftpd.host}/`, login)
    onTestFinished(() => server.close())
    return server
  }

  test.each(['ada', 'old'])('writes, lists and reads files as %s', async (user) => {
    const server = await connect({ user })
    const files = { '-é b': 'a\r\nb\n', '.empty': '', 'deep/large': LARGE }
    await write(server, `${user}/.empty`, 'replaced')
    for (const [name, content] of Object.entries(files))
      await write(server, server.pathOf(`ftp://${ftpd.host}/${user}/${encodeURI(name)}`), content)
    const names = (await Array.fromAsync(server.below(user))).map(({ name }) => name)
    expect(names.toSorted()).toEqual(['-é b', '.empty', 'deep', 'deep/large'])
    const contents = await Promise.all(Object.keys(files).map((name) => read(server, `${user}/${name}`)))
    expect(contents).toEqual(Object.values(files))
  })

  test('follows links to files, and reports other links', async () => {
    symlinkSync('a', join(root, 'tree/link'))
    symlinkSync('.', join(root, 'tree/loop'))
    const skipped: string[] = []
    const found = await Array.fromAsync((await connect({ user: 'old' })).below('tree', (name) => skipped.push(name)))
    expect([found.map(({ name }) => name), skipped]).toEqual([['a', 'link'], ['loop']])
  })

  test.each([
    ['missing', 'TRANSFER_FAILED', 'the server answered 550'],
    ['cut', 'CONNECTION_LOST', 'after 2 of 5 bytes'],
    ['drop', 'CONNECTION_LOST', ''],
    ['grow', 'TRANSFER_FAILED', 'sent more'],
    ['echo', 'TRANSFER_FAILED', 'Not with ***.'],
    ['a\r\nDELE a', 'EINVAL', 'line break'],
  ])('fails to read %j, and stays usable', async (path, code, words) => {
    const server = await connect()
    await expect(read(server, path)).rejects.toMatchObject({ code, message: expect.stringContaining(words) })
    expect(await read(server, 'a')).toBe('whole')
  })

  test.each([
    [{ isOutsideOnly: true }, 'is this machine'],
    [{ user: 'redirect' }, 'names another host'],
    [{ secret: 'wrong' }, 'refused the login of ada'],
    [{ secret: 'a\nb' }, 'line break'],
  ])('transfers nothing with %j', async (access, words) => {
    const server = await connect(access)
    await expect(read(server, 'a')).rejects.toThrow(words)
    await expect(write(server, 'a', 'new')).rejects.toThrow(words)
  })

  test('keeps the old file if an upload is cut', async () => {
    await expect(write(await connect({ user: 'lossy' }), 'kept/a', 'new')).rejects.toThrow('after 2 of 3 bytes')
    expect(readdirSync(join(root, 'kept'))).toEqual(['a'])
    expect(readFileSync(join(root, 'kept/a'), 'utf8')).toBe('whole')
  })

  test('ends a transfer when it is closed', async () => {
    const server = await connect({ user: undefined, secret: undefined })
    const bytes = (await server.open('large')).read(0, signal)
    await expect(Array.fromAsync(bytes, () => server.close())).rejects.toThrow('closed')
    await expect(read(server, 'a')).rejects.toThrow('cancelled')
  })
})
