export { browserCommands, openBrowser, redirectPage } from './browser.ts'
export { csvField, csvRecord } from './csv.ts'
export { readCsvRows, type CsvDialect, type CsvRow } from './csv-rows.ts'
export { chooseFormat, outputAs, withFlagAlias, type FormatFlags } from './flags.ts'
export { agoText, clockText, durationText, inLocalTime, sizeText, timeText } from './format.ts'
export {
  durationFlagMs,
  futureMs,
  portableDuration,
  parseCount,
  parseLongDurationMs,
  parseUnitDurationMs,
  pastMs,
  sizeFlagBytes,
  timeOfDayMinutes,
  unitDurationFlagMs,
} from './parse.ts'
export { parseTimeMs, TIME_EXAMPLES } from './time.ts'
export { barText, ProgressLine } from './progress-line.ts'
export { ask, askPassword, confirmCommand, oneLine } from './confirm.ts'
export { linesOf } from './lines.ts'
export { isOwnService, noteOwnService } from './own-services.ts'
export { printable, printableJson, printableLine, writeExport } from './printable.ts'
export { decodeText, encodingOf } from './encoding.ts'
export { readTextFile } from './text-file.ts'
export { fitTable, shortened } from './fit.ts'
export { widthOf } from './width.ts'
export { attributeText } from './attribute-text.ts'
export { acceptingStale, markingOutput } from './stale.ts'
export { warnMissingNodes } from './unreached.ts'
export { copyTimeText, estimateCopy, fetchLinks, rateText, type CopyTime } from './link-rates.ts'
export { loadGrids } from './lazy.ts'
