import { encodingOf } from '../../../lib/terminal/encoding.ts'

export const TEXT_BYTES_MAX = 128 * 1024
export const IMAGE_BYTES_MAX = 8 * 1024 * 1024

export type PreviewContent =
  | { readonly kind: 'text'; readonly text: string; readonly isCut: boolean }
  | { readonly kind: 'image'; readonly url: string }
  | { readonly kind: 'none'; readonly reason: string }

/** The raster formats by their first bytes. They cannot hold scripts, unlike SVG, which is shown as text. */
const IMAGE_TYPES: Readonly<Record<string, RegExp>> = {
  'image/png': /^\x89PNG\r\n/,
  'image/jpeg': /^\xff\xd8\xff/,
  'image/gif': /^GIF8[79]a/,
  'image/webp': /^RIFF.{4}WEBP/s,
}

/** Reads the start of a file, and decides how to show it. `open` may return more than it is asked for. */
export async function readPreview(open: (bytesMax: number) => Promise<Response>): Promise<PreviewContent> {
  // One more byte tells whether the file continues.
  const read = async (bytesMax: number): Promise<Uint8Array> => readStart(await open(bytesMax + 1), bytesMax + 1)
  const start = await read(TEXT_BYTES_MAX)
  if (start.length === 0) return { kind: 'none', reason: 'This file is empty.' }
  const isCut = start.length > TEXT_BYTES_MAX
  const magic = binaryString(start.subarray(0, 12))
  const [type] = Object.entries(IMAGE_TYPES).find(([, pattern]) => pattern.test(magic)) ?? []
  if (type) {
    const whole = isCut ? await read(IMAGE_BYTES_MAX) : start
    if (whole.length > IMAGE_BYTES_MAX) return { kind: 'none', reason: 'This image is too large for a preview.' }
    return { kind: 'image', url: `data:${type};base64,${btoa(binaryString(whole))}` }
  }
  // A preview shows what it can of any file, such as a log with a few invalid bytes.
  const text = new TextDecoder(encodingOf(start)).decode(start.subarray(0, TEXT_BYTES_MAX), { stream: isCut })
  return text.includes('\0') ? { kind: 'none', reason: 'Binary files have no preview.' } : { kind: 'text', text, isCut }
}

async function readStart({ body }: Response, bytesMax: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(bytesMax)
  const reader = body?.getReader()
  let length = 0
  while (length < bytesMax) {
    const chunk = (await reader?.read())?.value?.subarray(0, bytesMax - length)
    if (!chunk) break
    bytes.set(chunk, length)
    length += chunk.length
  }
  await reader?.cancel()
  return bytes.subarray(0, length)
}

/** Returns one character for each byte. Works in steps, because a call takes only so many arguments. */
function binaryString(bytes: Uint8Array): string {
  const step = 8_192
  let text = ''
  for (let at = 0; at < bytes.length; at += step) text += String.fromCharCode(...bytes.subarray(at, at + step))
  return text
}
