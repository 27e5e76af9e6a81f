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
export { ITEM_SEPARATOR, ITEMS_INPUT, itemsOrder, itemsOrderOf, readEach, type Each, type ItemsOrder } from './each.ts'
export { commandForItem } from './placeholders.ts'
export { takesMoreWords, usesParameters } from './shell-text.ts'
