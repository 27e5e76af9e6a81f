export { afterPrefix, compareKeys, entriesInKeyOrder } from './key-order.ts'
export {
  bucketCommands,
  bucketName,
  bucketQueries,
  bucketReplies,
  isKeyPath,
  multipartShape,
  NOTE_DETAILS_CHARS_MAX,
  noteShape,
  partShape,
  PARTS_COUNT_MAX,
  type ListedKey,
  type Multipart,
  type Note,
  type Part,
} from './shapes.ts'
