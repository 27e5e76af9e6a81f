import type { Model } from '../history/index.ts'
import { lengthOf, patched, resized, type Content } from './content.ts'

/** An operation on the files of one directory. */
export type FileInput =
  | { readonly type: 'read' | 'remove'; readonly name: string }
  | { readonly type: 'write' | 'make'; readonly name: string; readonly content: Content }
  | { readonly type: 'append'; readonly name: string; readonly content: Content }
  /** Writes into an existing file. */
  | { readonly type: 'patch'; readonly name: string; readonly at: number; readonly content: Content }
  /** Reads the whole directory atomically. */
  | { readonly type: 'snapshot' }
  | { readonly type: 'rename' | 'copy'; readonly from: string; readonly to: string }
  | { readonly type: 'resize'; readonly name: string; readonly sizeBytes: number }

/** An operation's result: `done`, an error code, or the content read. */
export type FileOutput = string

type Files = Readonly<Record<string, Content>>

/** The sequential specification of a directory. Its state maps names to contents, as JSON sorted by name. */
export const directoryModel: Model<string, FileInput, FileOutput> = {
  initial: '{}',
  step(state, input, output) {
    const files = JSON.parse(state) as Files
    const { after, says } = happened(files, input)
    if (output !== undefined && output !== says) return undefined
    return after === files ? state : stateOf(after)
  },
}

function happened(files: Files, input: FileInput): { readonly after: Files; readonly says: string } {
  if (input.type === 'snapshot') return { after: files, says: stateOf(files) }
  const gone = { after: files, says: 'ENOENT' }
  if (input.type === 'write') return { after: { ...files, [input.name]: input.content }, says: 'done' }
  const source = files['from' in input ? input.from : input.name]
  if (input.type === 'make')
    return source === undefined
      ? { after: { ...files, [input.name]: input.content }, says: 'done' }
      : { after: files, says: 'EEXIST' }
  if (input.type === 'append') {
    const content = patched(source ?? '', lengthOf(source ?? ''), input.content)
    return { after: { ...files, [input.name]: content }, says: 'done' }
  }
  if (source === undefined) return gone
  switch (input.type) {
    case 'read':
      return { after: files, says: source }
    case 'remove':
      return { after: without(files, input.name), says: 'done' }
    case 'rename':
      return { after: { ...without(files, input.from), [input.to]: source }, says: 'done' }
    case 'copy':
      return { after: { ...files, [input.to]: source }, says: 'done' }
    case 'patch':
      return { after: { ...files, [input.name]: patched(source, input.at, input.content) }, says: 'done' }
    case 'resize':
      return { after: { ...files, [input.name]: resized(source, input.sizeBytes) }, says: 'done' }
  }
}

function without(files: Files, name: string): Files {
  return Object.fromEntries(Object.entries(files).filter(([other]) => other !== name))
}

export function stateOf(files: Files): string {
  return JSON.stringify(Object.fromEntries(Object.entries(files).sort(([one], [other]) => (one < other ? -1 : 1))))
}
