import { createHash } from 'node:crypto'
import { zstdCompressSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { BlockEncoder, EMPTY_BLOCK, readBlocks } from '../../../../lib/common/streams/index.ts'

const NOISE = createHash('shake128', { outputLength: 2_000 }).digest()
const TEXT = Buffer.alloc(2_000, 'text')
const BOMB = zstdCompressSync(Buffer.alloc(1e6))

test('compresses what shrinks, and tries again soon after what does not', async () => {
  const lists = [[TEXT, Buffer.alloc(0), TEXT], [NOISE], [TEXT], [TEXT], []]
  const [encoder, pieces] = [new BlockEncoder(), [] as Uint8Array[]]
  for (const parts of lists) pieces.push(...(await encoder.encode(parts)))
  const blocks = await Array.fromAsync(readBlocks([...pieces, EMPTY_BLOCK]))
  expect(blocks.map(({ parts }) => parts)).toEqual([...lists, []])
  expect(blocks.map(({ isCompressed }) => isCompressed)).toEqual([true, false, false, true, false, false])
})

test.each<[string, number[], Buffer, string]>([
  ['expands beyond its declared size', [BOMB.length, 1, 1_000], BOMB, 'declared size'],
  ['expands to less', [BOMB.length, 1, 2e6], BOMB, 'declared size'],
  ['is not zstd', [NOISE.length, 1, 3_000], NOISE, 'declared size'],
  ['declares too much', [BOMB.length, 2, 3e6, 3e6], BOMB, 'too large'],
  ['has too many parts', [0, 1e9], BOMB, 'parts'],
  ['is cut short', [3_000, 1, 3_000], NOISE, 'unexpected end'],
])('refuses a block that %s', async (_, numbers, payload, message) => {
  const header = Buffer.alloc(4 * numbers.length)
  numbers.forEach((number, at) => header.writeUInt32BE(number, 4 * at))
  await expect(Array.fromAsync(readBlocks([header, payload]))).rejects.toThrow(message)
})

test('encodes a large block that compresses to a few bytes', async () => {
  const zeros = Buffer.alloc(200_000)
  const { value } = await readBlocks(await new BlockEncoder().encode([zeros])).next()
  expect(value?.parts[0]?.equals(zeros)).toBe(true)
})
