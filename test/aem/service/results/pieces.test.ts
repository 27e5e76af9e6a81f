import { createHash } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { cutChunks, sha256Of } from '../../../../aem/data/folders/index.ts'
import { OutputCopies } from '../../../../aem/service/results/output-copies.ts'
import { decodeResponse, encodePieces, PIECES_TYPE, referToInputs } from '../../../../aem/service/folders/pieces.ts'
import { collect } from '../../../../lib/common/streams/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const noise = (bytes: number): Buffer => createHash('shake128', { outputLength: bytes }).digest()
const responseOf = (body: Buffer<ArrayBuffer>): Response =>
  new Response(body, { headers: { 'content-type': PIECES_TYPE } })

test('an edited input travels as references, even if it is shorter than listed', SLOW, async () => {
  const input = noise(9_000_000)
  const cut = cutChunks(input.length, 'content-defined', (into, at) => input.copy(into, 0, at))
  const chunks = new Map(cut.map((chunk) => [sha256Of(chunk), Buffer.from(chunk)]))
  const inputs = {
    chunking: 'content-defined',
    has: (name: string) => chunks.has(name),
    read: () => undefined,
  } as const
  const parts = [Buffer.from('a new line\n'), input.subarray(0, 8_500_000), input.subarray(8_500_000)]
  const pieces = referToInputs(ReadableStream.from(parts), 10_000_000, inputs)
  const body = await collect(encodePieces(ReadableStream.from(pieces)))
  expect(body.length).toBeLessThan(1_500_000)
  const decoded = decodeResponse(responseOf(body), (piece) =>
    piece.type === 'input' ? chunks.get(piece.sha256) : undefined,
  )
  expect((await collect(decoded)).equals(Buffer.concat(parts))).toBe(true)
  const wrong = decodeResponse(responseOf(body), ({ length }) => Buffer.alloc(length))
  await expect(collect(wrong)).rejects.toMatchObject({ code: 'TRANSFER_FAILED' })
})

test('a piece with any byte changed is refused', async () => {
  const body = await collect(encodePieces(ReadableStream.from([Buffer.from('hi')])))
  for (const [at, byte] of body.entries())
    await expect(collect(decodeResponse(responseOf(Buffer.from(body.with(at, byte ^ 1)))))).rejects.toThrow()
})

test('a copy has the end of a log, despite repeats and gaps, and stays within the room that it has', () => {
  const [directory, data] = [temporaryDirectory(), noise(500_000)]
  const copies = new OutputCopies({ directory, bytesMax: 100_000, hasRoomFor: (bytes) => bytes <= 170_000 })
  const log = { node: 'a', unitId: 'u', stream: 'stdout' } as const
  for (const at of [0, 70_000, 0, 100_000, 400_000, 170_000]) copies.add(log, at, data.subarray(at, at + 70_000))
  copies.add({ ...log, node: 'b' }, 0, data.subarray(0, 80_000))
  using copy = copies.take(log)!
  expect(data.subarray(140_000, 240_000).equals(copy.read(140_000, 100_000)!)).toBe(true)
  expect([copy.read(139_999, 1), copy.read(240_000, 1), copies.take({ ...log, node: 'b' })]).toEqual([
    undefined,
    undefined,
    undefined,
  ])
  expect(readdirSync(directory)).toEqual([])
})
