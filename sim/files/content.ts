/**
 * Run-length encoded file content: `a{5}` is five bytes `a`. Each write uses a unique text, so mixed-up data is
 * detected. Bytes outside the alphabet are reported as `garbage`.
 */
export type Content = string

interface Run {
  readonly byte: string
  readonly count: number
}

/** Represents the zero bytes in a file's holes. */
const ZERO = '_'
const KNOWN = /^[a-z0-9._]$/

export function bytesOf(content: Content): Uint8Array {
  const bytes = new Uint8Array(lengthOf(content))
  let at = 0
  for (const { byte, count } of runsOf(content)) bytes.fill(byte === ZERO ? 0 : byte.charCodeAt(0), at, (at += count))
  return bytes
}

export function describeBytes(bytes: Uint8Array): Content | 'garbage' {
  const runs: Run[] = []
  for (let at = 0; at < bytes.length;) {
    const from = at
    while (at < bytes.length && bytes[at] === bytes[from]) at++
    const byte = bytes[from] === 0 ? ZERO : String.fromCharCode(bytes[from]!)
    if (!KNOWN.test(byte)) return 'garbage'
    runs.push({ byte, count: at - from })
  }
  return described(runs)
}

/** Pads a text with dots to `length`. */
export function textOf(text: string, length: number): Content {
  return described([...runsOf(text), { byte: '.', count: length - text.length }])
}

export function lengthOf(content: Content): number {
  return runsOf(content).reduce((length, { count }) => length + count, 0)
}

/** Returns content truncated or zero-extended to `length`. */
export function resized(content: Content, length: number): Content {
  return described([...part(content, 0, length), { byte: ZERO, count: length - lengthOf(content) }])
}

/** Returns content after a write at offset `from`. */
export function patched(content: Content, from: number, written: Content): Content {
  const before = runsOf(resized(content, from))
  return described([...before, ...runsOf(written), ...part(content, from + lengthOf(written), Infinity)])
}

function runsOf(content: Content): readonly Run[] {
  return [...content.matchAll(/(.)(?:\{(\d+)\})?/g)].map(([, byte, count = '1']) => ({
    byte: byte!,
    count: Number(count),
  }))
}

function part(content: Content, from: number, until: number): readonly Run[] {
  let at = 0
  return runsOf(content).map(({ byte, count }) => {
    const [first, last] = [Math.max(at, from), Math.min((at += count), until)]
    return { byte, count: last - first }
  })
}

/** Encodes runs canonically by merging adjacent runs of the same byte. */
function described(runs: readonly Run[]): Content {
  const joined: Run[] = []
  for (const { byte, count } of runs) {
    if (count <= 0) continue
    const last = joined.at(-1)
    if (last?.byte === byte) joined[joined.length - 1] = { byte, count: last.count + count }
    else joined.push({ byte, count })
  }
  return joined.map(({ byte, count }) => (count === 1 ? byte : `${byte}{${count}}`)).join('')
}
