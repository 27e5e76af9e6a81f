export {
  discardBaseline,
  hasBaseline,
  recordBaseline,
  moveBaseline,
  removeBaseline,
  storeBaseline,
  restoreBaseline,
  sealResults,
  withBaselineInside,
  contentsOf,
  CLOCK_TICK_MS,
  differenceOf,
  amendBaseline,
  changeOf,
  changesIn,
  deletionOf,
  isCache,
  isInCache,
  visitAll,
  stampOf,
  storeResults,
  withValidName,
  type Amendment,
  type Baseline,
  type Found,
  type ScanObserver,
  type Visit,
  type Stamp,
  type Sandbox,
} from './changes.ts'
export { listsDeclared, SandboxResults, type UnitResults } from './sandbox-results.ts'
export { Selector } from './selector.ts'
export { redirectVariables, UnitLog } from './unit-log.ts'
export { holdsMergedElements, listMergedElements, MergedElements } from './merged-elements.ts'
export { openWithin, openDirectoryWithin } from './open-within.ts'
