import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { Downloads, type DownloadStatus } from '../../../../node/api/console/downloads.ts'
import { Exchange } from '../../../../node/api/console/exchange.ts'
import { RoostError } from '../../../../overlay/index.ts'

/** Serves a body as a download, lets `browser` handle the response, and returns the outcome. */
async function outcomeOf(
  body: (warnings: string[]) => AsyncIterable<Uint8Array>,
  browser: (response: Promise<Response>) => Promise<unknown>,
): Promise<DownloadStatus> {
  const downloads = new Downloads()
  const warnings: string[] = []
  const { secret, id } = downloads.add({
    session: { check: async () => ({}) as never },
    response: new Response(ReadableStream.from(body(warnings))),
    filename: 'data',
    lifetime: new AbortController(),
    warnings,
  })
  expect(downloads.status(id)).toEqual({ state: 'running' })
  let sending: Promise<unknown> | undefined
  const server = createServer((request, response) => {
    sending = downloads.send(new Exchange(request, response), secret).catch(() => response.destroy())
  })
  onTestFinished(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  await browser(fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`))
  await sending
  return downloads.status(id)
}

const readAll = async (response: Promise<Response>): Promise<string> => (await response).text()

test('a whole download is done, and says what it has left out', async () => {
  const outcome = await outcomeOf(async function* (warnings) {
    yield Buffer.from('data')
    warnings.push('a', 'b', 'c', 'd')
  }, readAll)
  expect(outcome).toEqual({ state: 'done', warnings: ['a', 'b', 'c'], warningsCount: 4 })
})

test('a source that fails midway fails the download in the browser and for the page', async () => {
  const outcome = await outcomeOf(
    async function* () {
      yield Buffer.from('data')
      throw new RoostError('TRANSFER_FAILED', 'the disk failed')
    },
    (response) => expect(readAll(response)).rejects.toThrow(),
  )
  expect(outcome).toEqual({ state: 'failed', reason: 'the disk failed', sentBytes: 4 })
})

test('a download that the browser abandons has failed', async () => {
  const outcome = await outcomeOf(
    async function* () {
      for (;;) yield Buffer.alloc(65_536)
    },
    async (response) => (await response).body?.cancel(),
  )
  expect(outcome).toMatchObject({ state: 'failed', reason: expect.stringContaining('the browser cancelled') })
})
