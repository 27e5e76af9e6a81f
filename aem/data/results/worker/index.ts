export {
  discardBaseline,
  hasBaseline,
  recordBaseline,
  restoreBaseline,
  sealResults,
  withBaselineInside,
  cacheContents,
  CLOCK_TICK_MS,
  differenceOf,
} from './changes.ts'
export { SandboxResults, type UnitResults } from './sandbox-results.ts'
export { Selector } from './selector.ts'
export { redirectVariables, UnitLog } from './unit-log.ts'
export { holdsMergedElements, MergedElements } from './merged-elements.ts'
export { openWithin } from './open-within.ts'
