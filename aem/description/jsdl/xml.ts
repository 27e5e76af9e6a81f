import { parseXml, XmlCdata, XmlElement, XmlError, XmlText } from '@rgrove/parse-xml'
import { RoostError } from '../../../overlay/index.ts'
import type { Origin } from '../draft.ts'
import { where } from '../job-text.ts'

/** Maximum nesting depth. Real documents have about 10 levels; the parser's stack overflows at a few thousand. */
const DEPTH_MAX = 100

/** An XML element with its namespace resolved. */
export interface Element {
  readonly namespace: string
  readonly name: string
  readonly attributes: Readonly<Record<string, string>>
  readonly children: readonly Element[]
  /** The element's own text, including whitespace. */
  readonly text: string
  /** The element's position and its name as written. */
  readonly origin: Origin
}

/**
 * Parses an XML document and returns its root. The DOCTYPE is ignored, so only the five predefined entities exist.
 * Throws `JOB_MALFORMED`, with a position, if the document is not well formed.
 */
export function parseDocument(text: string, file: string): Element {
  const malformed = (message: string, position?: { line: number; column: number }): RoostError =>
    new RoostError('JOB_MALFORMED', where(file, position, message), { ...position, file, data: { source: text } })
  const positionAt = positionsIn(text)
  const elementOf = (node: XmlElement, scope: ReadonlyMap<string, string>, depth: number): Element => {
    const position = positionAt(node.start)
    if (depth > DEPTH_MAX) throw malformed(`elements are nested more than ${DEPTH_MAX} levels deep`, position)
    const declared = Object.entries(node.attributes).filter(([name]) => /^xmlns(:|$)/.test(name))
    const inner = new Map([...scope, ...declared.map(([name, value]) => [name.slice('xmlns:'.length), value] as const)])
    const [prefix, name] = node.name.includes(':') ? (node.name.split(':', 2) as [string, string]) : ['', node.name]
    if (prefix !== '' && !inner.has(prefix)) throw malformed(`undeclared namespace prefix \`${prefix}:\``, position)
    return {
      namespace: inner.get(prefix) ?? '',
      name,
      attributes: node.attributes,
      children: node.children.flatMap((child) =>
        child instanceof XmlElement ? [elementOf(child, inner, depth + 1)] : [],
      ),
      text: node.children
        .map((child) => (child instanceof XmlText || child instanceof XmlCdata ? child.text : ''))
        .join(''),
      origin: { ...position, name: node.name },
    }
  }
  return elementOf(rootOf(text, malformed), new Map(), 1)
}

function rootOf(
  text: string,
  malformed: (message: string, position?: { line: number; column: number }) => RoostError,
): XmlElement {
  try {
    return parseXml(text, { includeOffsets: true }).root!
  } catch (thrown) {
    if (thrown instanceof XmlError) {
      const [message] = thrown.message.split(/ \(line \d+|\n/)
      throw malformed(message!, { line: thrown.line, column: thrown.column })
    }
    // The parser's stack overflowed.
    if (thrown instanceof RangeError) throw malformed('elements are nested too deeply')
    throw thrown
  }
}

/** Returns a function that maps offsets to positions without rescanning the text. */
function positionsIn(text: string): (offset: number) => { line: number; column: number } {
  const starts = [0]
  for (let at = text.indexOf('\n'); at !== -1; at = text.indexOf('\n', at + 1)) starts.push(at + 1)
  return (offset) => {
    const next = starts.findIndex((start) => start > offset)
    const line = next === -1 ? starts.length : next
    return { line, column: offset - starts[line - 1]! + 1 }
  }
}
