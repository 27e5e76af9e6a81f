import { expect, test } from 'vitest'
import { readPreview, TEXT_BYTES_MAX } from '../../../clients/web/ui/preview-content.ts'

test.each([
  ['SVG as text', Buffer.from('<svg/>'), { kind: 'text', text: '<svg/>', isCut: false }],
  ['a raster image', Buffer.from('GIF89a'), { kind: 'image', url: 'data:image/gif;base64,R0lGODlh' }],
  ['UTF-16', Buffer.from('\ufeffé,1', 'utf16le'), { text: 'é,1' }],
  ['a file at the limit whole', Buffer.alloc(TEXT_BYTES_MAX, 'a'), { isCut: false }],
  ['no half character', Buffer.from('日'.repeat(TEXT_BYTES_MAX)), { isCut: true, text: expect.stringMatching(/日$/) }],
  ['nothing of a binary file', Buffer.from('\x7fELF\0'), { kind: 'none' }],
])('a preview shows %s', async (_name, bytes, expected) => {
  expect(await readPreview(async () => new Response(bytes))).toMatchObject(expected)
})

test.each([
  ['text', { isCut: true }],
  ['GIF89a', { reason: expect.stringContaining('too large') }],
])('a preview stops reading an endless %s file', async (start, expected) => {
  const pull = (stream: ReadableStreamDefaultController): void => stream.enqueue(Buffer.alloc(100_000, start))
  expect(await readPreview(async () => new Response(new ReadableStream({ pull })))).toMatchObject(expected)
})
