import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import type { RequestListener } from 'node:http'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { downloadUrl, DOWNLOAD_OPTIONS } from '../../../aem/execution/staging/download.ts'
import type { RemoteFile } from '../../../aem/protocol/index.ts'
import { canMount } from '../../support/mount.ts'
import { freePorts } from '../../support/test-cluster.ts'
import { serveFile } from '../../support/web-server.ts'
import { orderFor, run, startLauncher, temporaryDirectory } from './fixture.ts'

const BYTES = Buffer.from(Array.from({ length: 4_000_000 }, (_, index) => index % 251))
const SHA256 = createHash('sha256').update(BYTES).digest('hex')
const OPTIONS = { ...DOWNLOAD_OPTIONS, attemptsCountMax: 2, backoff: { firstMs: 1, lastMs: 1 } }

async function fetched(remote: Omit<RemoteFile, 'name'>, changes: Partial<typeof OPTIONS> = {}): Promise<Buffer> {
  const path = join(temporaryDirectory(), 'data.bin')
  try {
    await downloadUrl({ name: 'data.bin', ...remote }, path, new AbortController().signal, { ...OPTIONS, ...changes })
  } catch (thrown) {
    expect(existsSync(path)).toBe(false)
    throw thrown
  }
  return readFileSync(path)
}

/** Serves the file with range support, dropping the connection at each of these offsets in turn. */
function breaking(places: number[], headersOf: (answerIndex: number) => Record<string, string>): RequestListener {
  let answerIndex = 0
  return ({ headers }, response) => {
    const validators = headersOf(answerIndex++)
    const isSame = Object.values(validators).includes(String(headers['if-range']))
    const first = isSame ? Number(/\d+/.exec(headers.range ?? '0')![0]) : 0
    response.writeHead(first > 0 ? 206 : 200, {
      ...validators,
      'content-length': BYTES.length - first,
      ...(first > 0 && { 'content-range': `bytes ${first}-${BYTES.length - 1}/${BYTES.length}` }),
    })
    const end = places.shift()
    if (end === undefined) response.end(BYTES.subarray(first))
    else response.write(BYTES.subarray(first, end), () => response.destroy())
  }
}

describe('a download', () => {
  test('follows redirects and needs no Content-Length', async () => {
    const { url } = await serveFile(({ url: path }, response) => {
      if (path === '/data.bin') response.writeHead(302, { location: '/there' }).end()
      else response.write(BYTES.subarray(0, 9), () => response.end(BYTES.subarray(9)))
    })
    expect((await fetched({ url, sha256: SHA256 })).equals(BYTES)).toBe(true)
  })

  test('refuses this machine under any name if only outside servers are allowed', async () => {
    const { url, asked } = await serveFile((_request, response) => response.end(BYTES))
    const { port } = new URL(url)
    for (const host of ['127.0.0.1', 'localhost', '[::ffff:127.0.0.1]', '0.0.0.0']) {
      const failure = fetched({ url: `http://${host}:${port}/data.bin` }, { isOutsideOnly: true })
      await expect(failure, host).rejects.toMatchObject({
        code: 'UNIT_FAILED',
        message: expect.stringContaining('is this machine'),
      })
    }
    expect(asked).toEqual([])
  })

  test('resumes for as long as it makes progress', async () => {
    const places = [1, 2, 3].map((part) => part * 1_000_000)
    const { url, asked } = await serveFile(breaking(places, () => ({ etag: '"one"' })))
    expect((await fetched({ url, sha256: SHA256 })).equals(BYTES)).toBe(true)
    expect(asked).toHaveLength(4)
    for (const range of asked.slice(1)) expect(range).toMatch(/^bytes=[1-9]\d*- "one"$/)
  })

  test.each<[string, (answerIndex: number) => Record<string, string>, RegExp]>([
    ['has changed meanwhile', (index) => ({ etag: `"${index}"` }), /^bytes=\d+- "0"$/],
    ['has only a weak ETag', () => ({ etag: 'W/"weak"' }), /^$/],
    ['was modified in the same second as the response', () => dated(0), /^$/],
  ])('starts over if the file %s', async (_what, headersOf, second) => {
    const { url, asked } = await serveFile(breaking([1_000_000], headersOf))
    expect((await fetched({ url, sha256: SHA256 })).equals(BYTES)).toBe(true)
    expect(asked).toEqual(['', expect.stringMatching(second)])
  })

  test('resumes using Last-Modified', async () => {
    const { url, asked } = await serveFile(breaking([1_000_000], () => dated(1_000)))
    expect((await fetched({ url, sha256: SHA256 })).equals(BYTES)).toBe(true)
    expect(asked[1]).toMatch(/^bytes=\d+- .* GMT$/)
  })

  test('starts over if the server sends the wrong range', async () => {
    let answersCount = 0
    const { url } = await serveFile((_request, response) => {
      const isSecond = ++answersCount === 2
      const range = { 'content-range': `bytes 7-${BYTES.length - 1}/${BYTES.length}` }
      response.writeHead(isSecond ? 206 : 200, { etag: '"one"', ...(isSecond && range) })
      if (answersCount === 1) response.write(BYTES.subarray(0, 1_000_000), () => response.destroy())
      else response.end(BYTES.subarray(isSecond ? 7 : 0))
    })
    expect((await fetched({ url, sha256: SHA256 })).equals(BYTES)).toBe(true)
  })
})

/** Returns the headers of a file that was modified `ageMs` before the response. */
function dated(ageMs: number): Record<string, string> {
  const [nowMs, text] = [1_795_000_000_000, (ms: number): string => new Date(ms).toUTCString()]
  return { date: text(nowMs), 'last-modified': text(nowMs - ageMs) }
}

describe('a failed download is reported and leaves no file', () => {
  const failures: [string, RequestListener, Partial<typeof OPTIONS>, attemptsCount: number, words: string][] = [
    ['not found', (_request, response) => response.writeHead(404).end('no'), {}, 1, 'the server answered 404'],
    ['the server fails', (_request, response) => response.writeHead(503).end(), {}, 2, 'the server answered 503'],
    ['wrong checksum', (_request, response) => response.end('other'), {}, 1, `not ${SHA256}`],
    ['no response', () => {}, { silenceMs: 1_000 }, 2, 'sent nothing for 1 s'],
    [
      'a stalled body',
      (_request, response) => response.writeHead(200, { 'content-length': 9 }).write('some'),
      { silenceMs: 1_000 },
      3,
      'sent nothing for 1 s',
    ],
    ['too large', (_request, response) => response.end(BYTES), { bytesMax: 9 }, 1, 'more than 9 bytes'],
    ['endless', (_request, response) => void response.write(BYTES), { bytesMax: 9 }, 1, 'more than 9 bytes'],
    [
      'a redirect loop',
      (_request, response) => response.writeHead(302, { location: '/' }).end(),
      {},
      2,
      'redirect loop',
    ],
    [
      'a redirect to FTP',
      (_request, response) => response.writeHead(302, { location: 'ftp://a/b' }).end(),
      {},
      1,
      'redirect to an unsupported URL',
    ],
  ]
  test.each(failures)('%s', async (_what, answer, changes, attemptsCount, words) => {
    const { url, asked } = await serveFile(answer)
    const error = await fetched({ url: `${url}?key=sesame`, sha256: SHA256 }, changes).catch(
      (thrown: unknown) => thrown,
    )
    expect(error).toMatchObject({ code: 'UNIT_FAILED', message: expect.stringContaining(words) })
    expect((error as Error).message).toMatch(`${url} could not be fetched`)
    expect(asked).toHaveLength(attemptsCount)
  })

  test('connection refused', async () => {
    const [port] = await freePorts(1)
    await expect(fetched({ url: `http://127.0.0.1:${port}/` })).rejects.toMatchObject({
      message: expect.stringContaining('ECONNREFUSED'),
    })
  })

  test.runIf(canMount())('the disk is full', async () => {
    const { url, asked } = await serveFile((_request, response) => response.end(BYTES))
    const disk = temporaryDirectory()
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'tmpfs', disk])
    onTestFinished(() => void execFileSync('umount', ['-l', disk]))
    const path = join(disk, 'data.bin')
    const downloading = downloadUrl({ name: 'data.bin', url }, path, new AbortController().signal, OPTIONS)
    await expect(downloading).rejects.toMatchObject({ code: 'DISK_FULL' })
    expect({ asked, left: readdirSync(disk) }).toEqual({ asked: [''], left: [] })
  })

  test('an existing file is not overwritten', async () => {
    const { url } = await serveFile((_request, response) => response.end(BYTES))
    const path = join(temporaryDirectory(), 'data.bin')
    writeFileSync(path, 'mine')
    await expect(downloadUrl({ name: 'data.bin', url }, path, new AbortController().signal)).rejects.toThrow('EEXIST')
    expect(readFileSync(path, 'utf8')).toBe('mine')
  })
})

describe('a unit', () => {
  test('finds a downloaded file in its sandbox', async () => {
    const { url } = await serveFile((_request, response) => response.end('some words\n'))
    const started = startLauncher()
    const order = orderFor('cat deep/words.txt', { remoteInputs: [{ name: 'deep/words.txt', url }] })
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    expect(readFileSync(started.launcher.directoryOf(order.unitId).stream('stdout'), 'utf8')).toBe('some words\n')
  })

  test('does not start if the download fails or its name is unsafe', async () => {
    const { url, asked } = await serveFile((_request, response) => response.writeHead(404).end())
    const started = startLauncher()
    for (const name of ['words.txt', '../words.txt'])
      await expect(started.launcher.start(orderFor('true', { remoteInputs: [{ name, url }] }))).rejects.toMatchObject({
        code: 'UNIT_FAILED',
      })
    expect(asked).toHaveLength(1)
    expect(readdirSync(started.root)).toEqual([])
  })

  test('never starts if it is stopped during the download', async () => {
    const asking = Promise.withResolvers<void>()
    const { url } = await serveFile(() => asking.resolve())
    const started = startLauncher()
    const order = orderFor('true', { remoteInputs: [{ name: 'words.txt', url }] })
    const outcome = expect(started.launcher.start(order)).rejects.toMatchObject({ code: 'CANCELLED' })
    await asking.promise
    await started.launcher.signal(order.unitId, 'TERM')
    await outcome
    expect(readdirSync(started.root)).toEqual([])
  })
})
