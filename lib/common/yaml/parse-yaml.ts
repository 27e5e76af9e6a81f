import { LineCounter, parseDocument, visit, type Document, type SchemaOptions } from 'yaml'
import { resolveTrees } from './yaml-tree.ts'

/** Parses a document in linear time, and expands its aliases. An error says what is wrong and where. */
export function parseYaml(text: string, options: SchemaOptions = {}): Document {
  const lineCounter = new LineCounter()
  const errorAt = (offset: number, message: string): Error => {
    const { line, col } = lineCounter.linePos(offset)
    return new Error(`${message} at line ${line}, column ${col}`)
  }
  const document = parseDocument(text, {
    ...options,
    lineCounter,
    uniqueKeys: false,
    prettyErrors: false,
    logLevel: 'error',
  })
  const [error] = document.errors
  if (error) throw errorAt(error.pos[0], error.message)
  resolveTrees([document], ({ range }, message) => errorAt(range?.[0] ?? 0, message))
  // An expanded node would define its anchor twice if the document were written again.
  visit(document, { Value: (_, node) => void delete node.anchor })
  return document
}
