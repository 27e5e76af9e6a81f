import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { OBJECT_BYTES_MAX } from '../../../../xfs/protocol/index.ts'
import { splitIntoChunks } from '../../../../xfs/protocol/data/chunking.ts'

test('splits any input into equal chunks without leaking old buffer contents', async () => {
  const lengths = fc.array(fc.oneof(fc.nat(100), fc.nat(OBJECT_BYTES_MAX), fc.constant(OBJECT_BYTES_MAX)), {
    maxLength: 5,
  })
  await fc.assert(
    fc.asyncProperty(lengths, async (given) => {
      const parts = given.map((length, at) => Buffer.alloc(length, at + 1))
      const chunks: Uint8Array[] = []
      const body = async function* (): AsyncGenerator<Uint8Array, void> {
        yield* parts
      }
      for await (const chunk of splitIntoChunks(body(), () => Buffer.alloc(OBJECT_BYTES_MAX, 'left')))
        chunks.push(chunk)
      expect(Buffer.compare(Buffer.concat(chunks), Buffer.concat(parts))).toBe(0)
      expect(chunks.slice(0, -1).every(({ length }) => length === OBJECT_BYTES_MAX)).toBe(true)
    }),
    { numRuns: 30 },
  )
})
