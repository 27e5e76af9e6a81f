export {
  discardBaseline,
  hasBaseline,
  recordBaseline,
  renewBaseline,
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
  stampOf,
  storeResults,
  withValidName,
  type Found,
  type Stamp,
  type Sandbox,
} from './changes.ts'
export { SandboxResults, withDeclared, type UnitResults } from './sandbox-results.ts'
export { Selector } from './selector.ts'
export { redirectVariables, UnitLog } from './unit-log.ts'
export { holdsMergedElements, listMergedElements, MergedElements } from './merged-elements.ts'
export { openWithin, openDirectoryWithin } from './open-within.ts'
