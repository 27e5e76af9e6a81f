export { ask } from './ask.ts'
export { durationText, sizeText } from './format.ts'
export { barText, ProgressLine } from './progress-line.ts'
export { confirmCommand, oneLine } from './confirm.ts'
