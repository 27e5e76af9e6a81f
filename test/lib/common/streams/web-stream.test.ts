import { createReadStream, readFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { toWebStream } from '../../../../lib/common/streams/index.ts'

test('passes on bytes and errors', async () => {
  const file = import.meta.filename
  expect(await text(toWebStream(createReadStream(file, { highWaterMark: 100 })))).toBe(readFileSync(file, 'utf8'))
  await expect(text(toWebStream(createReadStream(`${file}.missing`)))).rejects.toThrow('ENOENT')
})

test.each([0, 1, 2])('cancelling after %i reads destroys the source without an uncaught error', async (readsCount) => {
  const source: Readable = new Readable({ read: (size) => source.push(Buffer.alloc(size)) })
  const reader = toWebStream(source).getReader()
  for (let count = 0; count < readsCount; count++) {
    await nextTurn()
    await reader.read()
  }
  await reader.cancel()
  await nextTurn()
  expect(source.destroyed).toBe(true)
})
