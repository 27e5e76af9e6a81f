import { receiptsIn, type CatalogCommand, type Rows } from '../../xfs/protocol/catalog/index.ts'

const FORMAT_3_COMMANDS: ReadonlySet<CatalogCommand['type']> = new Set([
  ...(['put-key', 'delete-key', 'start-multipart', 'put-part', 'abort-multipart', 'remove-version'] as const),
  ...(['purge', 'fence', 'abandon', 'set-goal', 'grow', 'mount-batch', 'recall'] as const),
])
const FORMAT_6_COMMANDS: ReadonlySet<CatalogCommand['type']> = new Set([
  ...(['purge-trash', 'release-trash', 'merge', 'begin-merge', 'end-merge'] as const),
  ...(['write-files', 'archive', 'unarchive'] as const),
])

/** Returns the format of a catalog that has not been migrated. Formats 1 and 2 have the same rules. */
export function formatOf(rows: Pick<Rows, 'volume'>): number {
  return rows.volume.get('')?.format ?? 1
}

/** Returns the format to which a command raised its volume. The first match counts. */
export function formatNeededBy(command: CatalogCommand): number {
  if ('allowsOffline' in command) return 6
  if (command.type === 'undelete' || 'trashMs' in command || 'schedule' in command || 'isAutomatic' in command) return 4
  if (FORMAT_6_COMMANDS.has(command.type) || receiptsIn(command).some((one) => 'proofs' in one)) return 6
  if (command.type === 'borrow' && command.renewal) return 5
  if ('isQuorumAuto' in command) return 4
  if (command.type === 'set-policy' && (command.where ?? command.bucket) !== undefined) return 4
  if (command.type === 'put-key' && command.mode !== undefined) return 6
  if (command.type === 'put-key' && command.note.parts !== undefined) return 4
  if (command.type === 'mount-batch') {
    const { changes } = command
    if (changes.some((change) => 'isOnDirectory' in change)) return 6
    if (changes.some(({ type }) => type === 'lease-reads' || type === 'return-reads')) return 5
    if (changes.some(({ type }) => type === 'take-space' || type === 'return-space')) return 4
    if (changes.some((change) => 'contents' in change || 'isAppend' in change)) return 4
  }
  const hasTime = command.type === 'write' && 'modifiedMs' in command
  return FORMAT_3_COMMANDS.has(command.type) || 'ifEmpty' in command || hasTime ? 3 : 1
}
