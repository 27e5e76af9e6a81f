import { PassThrough } from 'node:stream'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { readHead, writeFrames } from '../../../xfs/transport/frame.ts'
import { SocketReader } from '../../../xfs/transport/socket-reader.ts'

test('decodes frames however the stream is split', async () => {
  const frames = fc.array(fc.record({ head: fc.jsonValue(), body: fc.uint8Array({ maxLength: 300 }) }), {
    minLength: 1,
    maxLength: 5,
  })
  const cuts = fc.infiniteStream(fc.integer({ min: 1, max: 100 }))
  await fc.assert(
    fc.asyncProperty(frames, cuts, async (sent, lengths) => {
      const wire = new PassThrough()
      void writeFrames(wire, sent)
      const bytes = wire.read() as Buffer
      const reader = new SocketReader(() => undefined)
      const received = (async () => {
        const read = []
        while (read.length < sent.length) {
          const { head, bodyBytes } = await readHead(reader)
          const body = new Uint8Array(bodyBytes)
          await reader.fill(body)
          read.push({ head, body })
        }
        return read
      })()
      for (let at = 0; at < bytes.length;) {
        const length = lengths.next().value!
        // The connection reuses its read buffer.
        const part = Buffer.from(bytes.subarray(at, at + length))
        reader.take(part)
        part.fill(0)
        at += length
      }
      expect(await received).toEqual(sent.map(({ head, body }) => ({ head: JSON.parse(JSON.stringify(head)), body })))
    }),
  )
})

test('a closed connection fails pending and future reads', async () => {
  const reader = new SocketReader(() => undefined)
  const waiting = reader.fill(new Uint8Array(10))
  reader.take(new Uint8Array(9))
  reader.end()
  await expect(waiting).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
  await expect(reader.fill(new Uint8Array(1))).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
})
