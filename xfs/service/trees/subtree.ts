import { RoostError } from '../../../overlay/index.ts'
import { SUBTREE_NUMBERS_COUNT, SUBTREE_TYPES, type SubtreePage } from '../../protocol/index.ts'
import { toBase64 } from './metadata.ts'
import type { Subtree, SubtreeEntry } from './schemas.ts'

/** Converts the columns of a catalog's page to nested entries. */
export function toSubtree({ names, numbers, owners, extras, nextDepth = -1 }: SubtreePage): Subtree {
  const malformed = (): RoostError => new RoostError('MESSAGE_MALFORMED', 'the catalog sent an inconsistent listing')
  const list = names.split('/').slice(0, -1)
  if (numbers.length !== 8 * SUBTREE_NUMBERS_COUNT * list.length) throw malformed()
  const view = new DataView(numbers.buffer, numbers.byteOffset, numbers.length)
  const extrasAt = new Map(
    extras.map(({ at, attributes, ...rest }) => [at, { ...rest, attributes: toBase64(attributes) }]),
  )
  const top: Subtree = { entries: [], isComplete: true }
  const levels = [top]
  let readCount = 0
  const next = (): number => view.getFloat64(8 * readCount++)
  for (const [at, name] of list.entries()) {
    const depth = next()
    const [level, type, owner] = [levels[depth], SUBTREE_TYPES[next()], owners[next()]]
    if (!level || !type || !owner) throw malformed()
    const entry: SubtreeEntry = {
      name,
      type: type === 'unlisted' ? 'directory' : type,
      owner,
      inode: next(),
      mode: next(),
      linksCount: next(),
      sizeBytes: next(),
      modifiedMs: next(),
      version: next(),
    }
    level.entries.push(Object.assign(entry, extrasAt.get(at)))
    levels.length = depth + 1
    if (type === 'directory') levels.push((entry.children = { entries: [], isComplete: true }))
  }
  for (const level of levels.slice(0, nextDepth + 1)) level.isComplete = false
  return top
}
