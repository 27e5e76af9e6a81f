export {
  discardBaseline,
  hasBaseline,
  loadBaseline,
  loadInherited,
  recordBaseline,
  recordInherited,
  baselineTimeOf,
  mayBeRewritten,
  touchTestOf,
  moveBaseline,
  removeBaseline,
  storeBaseline,
  restoreBaseline,
  withBaselineInside,
  CLOCK_TICK_MS,
  amendBaseline,
  stampOf,
  type Amendment,
  type ContentLookup,
  type Stamp,
  type Sandbox,
} from './baseline.ts'
export {
  sealResults,
  contentsOf,
  differenceOf,
  type RewriteCheck,
  changeOf,
  changesIn,
  deletionOf,
  rewriteOf,
  unchangedPartsOf,
  visitAll,
  storeResults,
  withValidName,
  type Baseline,
  type ScanObserver,
} from './changes.ts'
export { isCache, isInCache, walk, type Found, type Visit } from './sandbox-walk.ts'
export { listsDeclared, SandboxResults, type UnitResults } from './sandbox-results.ts'
export { adoptSynced, DISCARDED_REASON, isDiscarded, mayBeTruncated } from './damage.ts'
export { flushUnit } from './durability.ts'
export { HOME_CACHES, HOME_CREDENTIALS, scratchAmong, scratchPathOf, walkScratch } from './scratch.ts'
export { Selector } from './selector.ts'
export { redirectVariables, UnitLog } from './unit-log.ts'
export { holdsMergedElements, listMergedElements, mergedDirectoriesIn, MergedElements } from './merged-elements.ts'
export { openWithin, openDirectoryWithin } from './open-within.ts'
