export { ANSWER_CONTEXT, Answerer, isFull, isSignedAnswer, statementOf } from './answerer.ts'
export {
  answerLocally,
  establishedFirst,
  EVERYWHERE,
  readinessOf,
  touchedRegions,
  type LocalAnswer,
  type LocalQuery,
} from './answering.ts'
export type { Block } from './block.ts'
export { Cell } from './cell.ts'
export { CellGossip, type KnownCell } from './cell-gossip.ts'
export { Cells } from './cells.ts'
export { Contacts } from './contacts.ts'
export { Density, densitiesOf } from './density.ts'
export { TombstoneRing, GONE_COUNT_MAX } from './tombstone-ring.ts'
export { Grouping, slotOf } from './grouping.ts'
export { LayoutManager, type Table, type Verdict } from './layout-manager.ts'
export {
  selectionWire,
  type Claim,
  type SelectionEvent,
  type SelectionMessage,
  type SelectionTimer,
} from './messages.ts'
export {
  isWorthGrouping,
  SELECTION_DEFAULTS,
  selectionOptionsFor,
  type CellSettings,
  type SelectionOptions,
} from './options.ts'
export { PlanCache } from './plans.ts'
export { ALL_COUNT, questionWire, type Answer, type Question, type Referral, type Region } from './question.ts'
export { Selection, type KnownGrid } from './selection.ts'
export { Shortcuts, type Assignment } from './shortcuts.ts'
export { isInRegion } from './region.ts'
