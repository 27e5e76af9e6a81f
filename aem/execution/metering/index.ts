export { ACCOUNT_BLANK, ACCOUNT_CHARS, parseAccount, parseEarlier, usedBy } from './account.ts'
export { MemoryGauge } from './memory-gauge.ts'
export { belowShim, Meter, usedSince, type Reading } from './meter.ts'
export { readProcesses, readProcessFile, type ProcessRow } from './process-table.ts'
