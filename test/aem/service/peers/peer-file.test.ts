import { open, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { downloadFrom } from '../../../../aem/execution/index.ts'
import { fileAnswer, peerFile } from '../../../../aem/service/peers/peer-file.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const OPTIONS = { silenceMs: 1_000, attemptsCountMax: 2, backoff: { firstMs: 1, lastMs: 1 }, bytesMax: 2 ** 20 }
const TEXT = 'what a unit has left behind'

let place: { there: string; here: string }
beforeEach(async () => {
  const directory = temporaryDirectory()
  place = { there: join(directory, 'there'), here: join(directory, 'here') }
  await writeFile(place.there, TEXT)
})

type Init = Parameters<Parameters<typeof peerFile>[1]>[0]

/** Downloads the file from `answer` and returns the Range header of each request. */
async function fetched(answer: (init: Init, askedCount: number) => Promise<Response>): Promise<(string | undefined)[]> {
  const ranges: (string | undefined)[] = []
  const source = peerFile({ name: 'file', label: 'it' }, (init) => {
    ranges.push(init.headers['range'])
    return answer(init, ranges.length)
  })
  await downloadFrom(source, place.here, new AbortController().signal, OPTIONS)
  return ranges
}

/** Returns a copy of the response that fails after the first `bytes` bytes. */
async function broken(response: Response, bytes: number): Promise<Response> {
  const pieces = [(await response.bytes()).slice(0, bytes)]
  const pull = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    const piece = pieces.pop()
    if (piece) controller.enqueue(piece)
    else controller.error(new Error('gone'))
  }
  const body = new ReadableStream<Uint8Array>({ pull }, { highWaterMark: 0 })
  return new Response(body, { headers: response.headers })
}

test('an interrupted download resumes at its offset', async () => {
  const give = async ({ headers }: Init): Promise<Response> => fileAnswer(await open(place.there), headers)
  expect(await fetched(async (init, count) => (count === 1 ? broken(await give(init), 6) : give(init)))).toEqual([
    undefined,
    'bytes=6-',
  ])
  expect(await readFile(place.here, 'utf8')).toBe(TEXT)
})

test('a download restarts if the file has changed', async () => {
  await fetched(async ({ headers }, count) => {
    if (count === 2) await writeFile(place.there, 'something else')
    const answer = await fileAnswer(await open(place.there), headers)
    return count === 1 ? broken(answer, 6) : answer
  })
  expect(await readFile(place.here, 'utf8')).toBe('something else')
})

test('an unreachable node is retried, but a denial is final', async () => {
  const codes = ['PEER_UNREACHABLE', 'DENIED'] as const
  const asked: number[] = []
  const fetching = fetched(async (_, count) => {
    asked.push(count)
    throw new RoostError(codes[count - 1]!, 'no')
  })
  await expect(fetching).rejects.toMatchObject({ code: 'UNIT_FAILED', message: 'it could not be fetched: no' })
  expect(asked).toEqual([1, 2])
})
