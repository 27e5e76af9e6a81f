export { afterPrefix, compareKeys, entriesInKeyOrder } from './key-order.ts'
export {
  bucketCommands,
  bucketQueries,
  bucketReplies,
  isKeyPath,
  multipartShape,
  noteShape,
  partShape,
  PARTS_COUNT_MAX,
  type ListedKey,
  type Multipart,
  type Note,
  type Part,
} from './shapes.ts'
