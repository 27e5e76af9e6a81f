export { csvOf } from './csv.ts'
export { declaredLabel, labelOf, sectionOf, styleOf } from './labels/index.ts'
export { type Outline, type PlotData, plotsCsv, type Table, tellingFirst } from './outline.ts'
export {
  capitalised,
  commonScale,
  lowered,
  numberText,
  quantityText,
  rangeText,
  scaleFor,
  titleOf,
} from './quantity.ts'
export { baselineNotes, documentOf, outlineOf, settingsTable } from './run-outline.ts'
export type { Label, ReportStyle, Values } from './style.ts'
export { textOf } from './text.ts'
export { contendersOf, headlinesOf, nonFiniteWarnings, valuesOf } from './values.ts'
