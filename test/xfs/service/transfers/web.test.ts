import type { RequestListener } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { WebSite } from '../../../../xfs/service/transfers/sites/web/index.ts'
import { serveFile } from '../../../support/web-server.ts'

/** Reads a file from a server that gives these answers in turn. */
async function read(...answers: RequestListener[]): Promise<string> {
  const { url } = await serveFile((request, response) => answers.shift()!(request, response))
  const site = new WebSite()
  onTestFinished(() => site.close())
  return text((await site.open(url, new AbortController().signal)).bytes)
}

function answer(status: number, headers: Record<string, string> = {}, body = ''): RequestListener {
  return (_request, response) => response.writeHead(status, headers).end(body)
}

test('waits as long as Retry-After asks', async () => {
  const startMs = performance.now()
  expect(await read(answer(429, { 'retry-after': '2' }), answer(200, {}, 'data'))).toBe('data')
  expect(performance.now() - startMs).toBeGreaterThan(1_900)
})

test('fails at once if Retry-After is too far away', async () => {
  const headers = { date: new Date(0).toUTCString(), 'retry-after': new Date(3_600_000).toUTCString() }
  await expect(read(answer(503, headers))).rejects.toThrow('asks to retry in 3600 s')
})

test.each([
  [404, 'ENOENT'],
  [403, 'EACCES'],
  [503, 'HOST_UNREACHABLE'],
  [400, 'TRANSFER_FAILED'],
])('reports status %i as %s', async (status, code) => {
  await expect(read(answer(status))).rejects.toMatchObject({ code })
})

test('resumes an incomplete download only if the file is unchanged', async () => {
  const head = { 'content-range': 'bytes 0-1/4' }
  const first = answer(206, { ...head, etag: '"1"' }, 'da')
  expect(await read(first, answer(206, { 'content-range': 'bytes 2-3/4' }, 'ta'))).toBe('data')
  await expect(read(first, answer(200, { etag: '"2"' }, 'else'))).rejects.toMatchObject({ code: 'ESTALE' })
  await expect(read(answer(206, head, 'da'))).rejects.toMatchObject({ code: 'HOST_UNREACHABLE' })
})
