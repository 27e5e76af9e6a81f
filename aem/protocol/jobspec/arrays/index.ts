export {
  elementCountOf,
  ELEMENTS_COUNT_MAX,
  hasElement,
  IndexSet,
  LISTED_COUNT_MAX,
  indexesOf,
  indexesText,
  readArray,
  sortIndexes,
  type ArrayDescription,
} from './array-indexes.ts'
export { readArraySubset, subsetText } from './array-subset.ts'
export {
  cellsOf,
  COLUMN_CHARS_MAX,
  COLUMNS_COUNT_MAX,
  eachField,
  impliedRun,
  ITEM_SEPARATOR,
  ITEMS_INPUT,
  itemsOrder,
  itemsOrderOf,
  readEach,
  type Each,
  type ItemsOrder,
} from './each.ts'
export { commandForItem, commandForRow } from './placeholders.ts'
export { takesMoreWords, usesParameters } from './shell-text.ts'
